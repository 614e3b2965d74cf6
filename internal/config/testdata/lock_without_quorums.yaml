pools: {main: {nodes: ["10.0.0.1:7001"]}}
locks:
  - {keys: "a:*", quorum: safe}
