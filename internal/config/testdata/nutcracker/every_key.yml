cache.v1:
  listen: 0.0.0.0:22121
  client_connections: 500
  hash: murmur
  hash_tag: "$$"
  distribution: modula
  timeout: 60000
  backlog: 1024
  preconnect: true
  redis: true
  redis_auth: 'hunter2: "${HOME}" #\'
  redis_db: 3
  server_connections: 4
  auto_eject_hosts: true
  server_retry_timeout: 2000
  server_failure_limit: 3
  tcpkeepalive: true
  reuseport: true
  servers:
    - redis-1.example:6379:1
    - ::1:6379:2 one
    - 10.0.0.1:11211:3
    - /run/redis.sock:4 sock
    - /run/other.sock:1
