pools:
  main:
    nodes:
      - {name: a, address: 127.0.0.1:7001}
      - {name: a, address: 127.0.0.1:7002}
      - 127.0.0.1:7003
      - {name: '127.0.0.1:7003', address: 127.0.0.1:7004}
