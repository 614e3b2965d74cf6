a:
  listen: 127.0.0.1:1
  redis: true
  servers:
    - h:1
    - h
    - h:1:0
    - h:1:x
    - h:0:1
    - h:65536:1
    - /run/a.sock
    - h:1:1 a b
    - h:1:1
    - h_1:2:1
b:
  redis: true
  listen: 127.0.0.1:1
  servers:
