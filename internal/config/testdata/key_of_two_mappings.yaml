pools:
  main:
    interval: 1s
    nodes: [{name: a, address: "127.0.0.1:1"}]
