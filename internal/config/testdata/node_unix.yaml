pools:
  main:
    nodes:
      - unix:redis.sock
      - {name: a, address: unix:/run/redis.sock}
      - {name: b, address: unix:/run//redis.sock}
