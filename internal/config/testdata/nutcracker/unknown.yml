a:
  listen: 127.0.0.1:1
  redis: true
  hsah: md5
  hash: sha1
  distribution: ring
  redis_db: one
  redis_auth: [hunter2]
  servers: ["h:1:1"]
