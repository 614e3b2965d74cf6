pools:
  main:
    password: hunter2
    nodes: ["127.0.0.1:1"]
