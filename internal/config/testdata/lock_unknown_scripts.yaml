pools: {main: {nodes: ["10.0.0.1:7001"]}}
quorums: {safe: {nodes: ["10.0.0.9:1", "10.0.0.9:2", "10.0.0.9:3"]}}
locks:
  - {keys: "a:*", quorum: safe, unknown_scripts: owner}
  - {keys: "b:*", quorum: safe, unknown_scripts: allow}
