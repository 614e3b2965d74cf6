pools: {main: {nodes: ["10.0.0.1:7001"]}}
quorums: {safe: {nodes: ["10.0.0.9:1", "10.0.0.9:2", "10.0.0.9:3"]}}
counters:
  - {keys: "a:*", quorum: safe}
  - {keys: "b:*", quorum: safe, repair: "off"}
