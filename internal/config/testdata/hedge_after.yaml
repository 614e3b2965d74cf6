pools:
  main:
    reads: any
    hedge: {after: p95, budget: 5}
    nodes: [{name: a, address: 'h:1', replicas: ['h:2']}]
