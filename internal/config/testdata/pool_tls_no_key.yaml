pools:
  main:
    nodes: [{name: a, address: "h:1"}]
    tls:
      cert_file: x
      server_name: "a b"
