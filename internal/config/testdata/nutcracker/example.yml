pages:
  listen: 127.0.0.1:7400
  redis: true
  distribution: ketama
  hash: fnv1a_64
  servers:
    - 10.1.0.5:6379:1
  auto_eject_hosts: true
  server_failure_limit: 3
  server_retry_timeout: 15000

carts:
  listen: 127.0.0.1:7401
  redis: true
  distribution: ketama
  hash_tag: "{}"
  hash: fnv1a_64
  servers:
    - 10.1.1.1:6379:1 north
    - 10.1.1.2:6379:1 east
    - 10.1.1.3:6379:1 south
  timeout: 250
  auto_eject_hosts: false
