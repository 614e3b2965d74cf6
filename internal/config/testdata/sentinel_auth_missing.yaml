pools:
  main:
    discovery: sentinel
    sentinel:
      addresses: ['10.0.0.1:26379']
      auth: {password_file: /no/such/file}
    nodes: [{master: one}]
