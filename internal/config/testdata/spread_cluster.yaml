pools:
  main:
    discovery: cluster
    nodes: [10.0.0.1:6379]
    spread: []
