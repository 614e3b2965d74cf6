pools: {main: {nodes: ["10.0.0.1:7001"]}}
quorums:
  safe:
    nodes: ["h:1", "h:2", "h:3"]
    node_timeout: 401ms
    timeouts: {connect: 2m}
  other: {embedded: 1, node_timeout: 4ms}
