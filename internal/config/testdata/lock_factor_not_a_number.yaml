pools: {main: {nodes: ["10.0.0.1:7001"]}}
quorums: {safe: {nodes: ["10.0.0.9:1", "10.0.0.9:2", "10.0.0.9:3"]}}
locks:
  - {keys: "a:*", quorum: safe, drift_factor: 1%}
  - {keys: "b:*", quorum: safe, drift_factor: -0.01}
  - {keys: "c:*", quorum: safe, drift_factor: .nan}
  - {keys: "d:*", quorum: safe, drift_factor: 1e-2}
