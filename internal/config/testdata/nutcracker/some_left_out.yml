sessions:
  listen: 127.0.0.1:22121
  redis: true
  timeout: 400
  servers:
    - 127.0.0.1:7001:1 a
pages:
  listen: 127.0.0.1:22122
  servers:
    - 127.0.0.1:11211:1
anywhere:
  listen: 127.0.0.1:22123
  redis: true
  distribution: random
  servers:
    - 127.0.0.1:7001:1
