pools:
  main:
    nodes: [{name: a, address: "unix:/a"}]
    tls: {}
