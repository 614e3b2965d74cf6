pools: {main: {nodes: ["10.0.0.1:7001"]}}
quorums: {safe: {nodes: ["10.0.0.9:1", "10.0.0.9:2", "10.0.0.9:3"]}}
locks:
  - {keys: "a:*", quorum: safe, drift_factor: 0.11}
  - {keys: "b:*", quorum: safe, node_timeout_factor: 0}
  - {keys: "c:*", quorum: safe, node_timeout_factor: 0.3, split_retries: 21}
  - {keys: "d:*", quorum: safe, split_retries: -1}
