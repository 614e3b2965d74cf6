pools:
  main:
    hedge: true
    nodes: [{name: a, address: 'h:1', replicas: ['h:2', 'h:3']}]
