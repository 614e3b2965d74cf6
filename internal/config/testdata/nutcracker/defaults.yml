main:
  listen: /run/nutcracker.sock 0666
  redis: true
  servers: [127.0.0.1:6379:1, 127.0.0.1:6380:1]
