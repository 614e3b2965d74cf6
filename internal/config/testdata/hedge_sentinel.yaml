pools:
  main:
    discovery: sentinel
    sentinel: {addresses: ['h:1']}
    reads: any
    hedge: true
    nodes: [{name: a, master: m}]
