pools: {main: {nodes: ["10.0.0.1:7001"]}}
quorums:
  safe: {node_timeout: 50ms}
