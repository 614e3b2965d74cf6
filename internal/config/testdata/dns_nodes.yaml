pools:
  main:
    discovery: dns
    nodes:
      - cache.default.svc:6379
      - {name: a, address: 'b.example:6379'}
      - {address: 'c.example:6379', weight: 2}
      - {address: 'd.example:6379', replicas: ['e.example:6379']}
      - unix:/run/redis.sock
      - :6379
      - f.example:0
      - {master: one}
      - cache.default.svc:6379
