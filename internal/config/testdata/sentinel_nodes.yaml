pools:
  main:
    discovery: sentinel
    sentinel: {addresses: ['10.0.0.1:26379']}
    nodes:
      - 10.0.0.1:6379
      - {name: a, master: one, address: '10.0.0.2:6379'}
      - {name: b}
      - {name: c, master: "one two"}
      - {name: d, master: two}
      - {name: e, master: two, replicas: ['10.0.0.3:6379']}
      - {master: d}
