pools:
  main:
    distribution: jump
    nodes:
      - {name: a, address: 10.0.0.1:1}
      - {name: b, address: 10.0.0.2:1, weight: 2}
