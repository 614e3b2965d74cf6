pools:
  main:
    reads: replica
    hedge: {}
    nodes: [{name: a, address: 'h:1', replicas: ['h:2']}, {name: b, address: 'h:3', replicas: ['h:4']}]
