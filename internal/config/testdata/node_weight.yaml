pools:
  main:
    nodes:
      - {address: 127.0.0.1:7001, weight: 101}
      - {address: 127.0.0.1:7002, weight: 0}
      - {address: 127.0.0.1:7003, weight: heavy}
