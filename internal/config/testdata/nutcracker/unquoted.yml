a:
  listen: &a 127.0.0.1:22121
  redis: true
  redis_auth: !hunter2
  servers: 127.0.0.1:6379:1 a
