pools:
  main:
    nodes:
      - {name: a b, address: 127.0.0.1:7001}
