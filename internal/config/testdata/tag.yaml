loops: !!str 2
limits: {clients: !clients 3}
pools:
  main:
    nodes: ["127.0.0.1:1"]
    auth: {password: !hunter2 x}
