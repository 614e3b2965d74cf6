pools:
  main:
    embedded: 3
    nodes: [127.0.0.1:7001]
