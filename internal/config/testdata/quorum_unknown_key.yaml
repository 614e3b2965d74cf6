pools: {main: {nodes: ["10.0.0.1:7001"]}}
quorums:
  safe: {embedded: 3, epoch: 1}
