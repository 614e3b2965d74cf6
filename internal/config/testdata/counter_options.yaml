pools: {main: {nodes: ["10.0.0.1:7001"]}}
quorums: {safe: {nodes: ["10.0.0.9:1", "10.0.0.9:2", "10.0.0.9:3"]}}
counters:
  - {keys: "a:*", quorum: safe, deadline: 49ms, max_batch: 0}
  - {keys: "b:*", quorum: safe, deadline: 61s, max_batch: 65537, read: any}
  - {keys: "c:*", quorum: safe, max_keys: 0, repair: yes}
  - {keys: "d:*", quorum: safe, max_keys: 100000001, mode: available}
