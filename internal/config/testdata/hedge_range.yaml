pools:
  main:
    reads: any
    timeouts: {request: 300ms}
    hedge: {after: 300ms, budget_percent: 0}
    nodes: [{name: a, address: 'h:1', replicas: ['h:2']}]
  other:
    reads: any
    hedge: {after: 500us, budget_percent: 101}
    nodes: [{name: a, address: 'h:3', replicas: ['h:4']}]
routes: [{pool: main}, {prefix: o, pool: other}]
