pools:
  main:
    distribution: ketama
    nodes: [{address: "a:1", weight: 1000001}, {address: "b:1", weight: 0}, {address: "c:1", weight: 1000000}]
