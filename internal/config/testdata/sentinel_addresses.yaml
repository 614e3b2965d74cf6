pools:
  main:
    discovery: sentinel
    sentinel:
      addresses:
        - 10.0.0.1:26379
        - unix:/run/sentinel.sock
        - :26379
        - 10.0.0.1:0
        - 10.0.0.1:26379
    nodes: [{master: one}]
