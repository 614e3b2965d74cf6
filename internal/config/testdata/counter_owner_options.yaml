pools: {main: {nodes: ["10.0.0.1:7001"]}}
counters:
  - {keys: "a:*", mode: owner, quorum: safe}
  - {keys: "b:*", mode: owner, deadline: 1s}
