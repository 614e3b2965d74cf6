pools:
  main:
    sentinel: {addresses: ['10.0.0.1:26379']}
    nodes: [{name: a, address: '10.0.0.1:6379', master: one}]
