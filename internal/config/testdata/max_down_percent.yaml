pools:
  main:
    nodes: [{name: a, address: '10.0.0.1:6379'}]
    health: {max_down_percent: 101}
