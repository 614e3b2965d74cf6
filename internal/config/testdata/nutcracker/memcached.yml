a:
  listen: 127.0.0.1:1
  servers: ["h:1:1"]
b:
  listen: 127.0.0.1:2
  redis: false
  servers: ["h:1:1"]
