pools: {main: {nodes: ["10.0.0.1:7001"]}}
quorums:
  safe:
    nodes: ["127.0.0.1:7201", "127.0.0.1:7202", "localhost:7201"]
  ipv6:
    nodes: ["[::1]:7301", "127.0.0.1:7302", "localhost:7301"]
  case:
    nodes: ["Redis:1", "redis:1", "redis:2"]
