pools:
  main:
    nodes:
      - {name: a}
      - {name: b, address: redis}
      - {name: c, address: ':7001'}
      - {name: d, address: redis:0}
      - {name: e, address: 10.0.0.300:1}
      - 10.0.0.1
      - {name: g, address: 'a b:1'}
