a:
  listen: 127.0.0.1:1
  redis: true
  redis_auth: null
  timeout:
  servers: ["h:1:1", ~]
b:
