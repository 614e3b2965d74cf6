pools:
  a:
    nodes:
      - {address: 10.0.0.1:1, weight: 100}
      - {address: 10.0.0.2:1, weight: 100}
      - {address: 10.0.0.3:1, weight: 100}
      - {address: 10.0.0.4:1, weight: 100}
      - {address: 10.0.0.5:1, weight: 100}
      - {address: 10.0.0.6:1, weight: 100}
      - {address: 10.0.0.7:1, weight: 100}
      - {address: 10.0.0.8:1, weight: 100}
      - {address: 10.0.0.9:1, weight: 100}
      - {address: 10.0.0.10:1, weight: 100}
      - {address: 10.0.0.11:1, weight: 100}
      - {address: 10.0.0.12:1, weight: 100}
      - {address: 10.0.0.13:1, weight: 100}
      - {address: 10.0.0.14:1, weight: 100}
      - {address: 10.0.0.15:1, weight: 100}
      - {address: 10.0.0.16:1, weight: 100}
  b:
    nodes:
      - {address: 10.0.0.1:1, weight: 100}
      - {address: 10.0.0.2:1, weight: 100}
      - {address: 10.0.0.3:1, weight: 100}
      - {address: 10.0.0.4:1, weight: 100}
      - {address: 10.0.0.5:1, weight: 100}
      - {address: 10.0.0.6:1, weight: 100}
      - {address: 10.0.0.7:1, weight: 100}
      - {address: 10.0.0.8:1, weight: 100}
      - {address: 10.0.0.9:1, weight: 100}
      - {address: 10.0.0.10:1, weight: 100}
      - {address: 10.0.0.11:1, weight: 100}
      - {address: 10.0.0.12:1, weight: 100}
      - {address: 10.0.0.13:1, weight: 100}
      - {address: 10.0.0.14:1, weight: 100}
      - {address: 10.0.0.15:1, weight: 100}
      - {address: 10.0.0.16:1, weight: 100}
routes: [{prefix: x, pool: a}, {pool: b}]
