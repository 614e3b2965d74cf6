pools:
  a:
    distribution: modula
    nodes: [{address: "a:1", weight: 1000000}, {address: "b:1", weight: 1000000}]
  b:
    distribution: modula
    nodes: [{address: "a:1", weight: 2000001}, {address: "b:1"}]
routes: [{prefix: a, pool: a}, {pool: b}]
