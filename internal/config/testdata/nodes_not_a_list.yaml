pools:
  main:
    nodes: 127.0.0.1:7001, 127.0.0.1:7002
  other:
    nodes:
      -127.0.0.1:7003
  third:
    nodes: {a: "127.0.0.1:7004"}
