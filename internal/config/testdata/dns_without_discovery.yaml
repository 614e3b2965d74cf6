pools:
  main:
    dns: {interval: 10s}
    nodes: [{name: a, address: '10.0.0.1:6379'}]
