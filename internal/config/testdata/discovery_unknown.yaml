pools:
  main:
    discovery: consul
    nodes: [{name: a, address: '10.0.0.1:6379'}]
