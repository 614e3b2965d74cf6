a:
  listen: 127.0.0.1:1
  redis: true
  distribution: random
  servers: ["h:1:1"]
