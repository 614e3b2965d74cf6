pools:
  main:
    nodes: [{name: a, address: "h:1"}]
    tls:
      ca_file: testdata/secrets
