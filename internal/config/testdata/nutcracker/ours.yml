a:
  listen: localhost.example:1
  redis: true
  redis_db: -1
  hash_tag: "éé"
  servers:
    - h:1:1 a
    - h:1:1 b
    - h:3:1 a
    - "h h:4:1 d"
    - h:5:1 é
    - /run/redis/:1 f
