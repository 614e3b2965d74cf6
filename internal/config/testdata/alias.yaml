limits: {clients: &n 2}
timeouts: {client_idle: *n}
pools:
  main:
    nodes: ["127.0.0.1:1"]
    auth: {username: &u a, password: *u}
  other:
    nodes: ["127.0.0.1:2"]
    auth:
      password: &hunter2 x
