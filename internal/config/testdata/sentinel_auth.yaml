pools:
  main:
    discovery: sentinel
    sentinel:
      addresses: ['10.0.0.1:26379']
      auth: {password: hunter2, password_env: NO_SUCH_VARIABLE}
    nodes: [{master: one}]
