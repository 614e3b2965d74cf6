pools:
  main:
    discovery: sentinel
    nodes: [{master: one}]
