pools:
  main:
    discovery: sentinel
    sentinel: {addresses: ['h:1']}
    hedge: true
    nodes: [{name: a, master: m}]
