pools: {main: {nodes: ["10.0.0.1:7001"]}}
quorums:
  volatile: {nodes: ["10.0.0.9:1", "10.0.0.9:2", "10.0.0.9:3"], persistence: none}
counters:
  - {keys: "a:*"}
  - {keys: "b:*", quorum: safe}
  - {keys: "c:*", quorum: volatile}
