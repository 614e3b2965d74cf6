pools:
  main:
    nodes: [{name: a, address: "h:1"}]
    tls: {insecure: true}
