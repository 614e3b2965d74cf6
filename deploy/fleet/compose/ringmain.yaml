# The configuration of the three proxies in compose.yaml. `ringmain generate config full` explains all settings.

# Ringmain listens on all interfaces of the container. compose.yaml decides who can connect.
listeners:
  - address: 0.0.0.0:6380
    allow_open: true

admin:
  # For commands such as `ringmain probe`, inside the container.
  address: 127.0.0.1:9380

# The sum of both times must be less than stop_grace_period in compose.yaml.
drain:
  delay: 0s
  timeout: 20s

# Each is a quarter of limits.memory, which is half of the container's memory limit.
limits:
  client_output: 32MiB
  node_queue: 32MiB

# The proxies agree among themselves which servers are in use. For this, two of the three proxies must run.
topology:
  store: raft
  raft:
    address: "${MEMBER}:7390"
    listen: 0.0.0.0:7390
    members: ["ringmain-1:7390", "ringmain-2:7390", "ringmain-3:7390"]
    data: /data/raft
# Raft has no TLS here, because its port is only open within the network of compose.yaml.
accept: [plain_raft]

pools:
  main:
    on_node_down: reroute
    nodes:
      - {name: a, address: "redis-a:6379"}
      - {name: b, address: "redis-b:6379"}
      - {name: c, address: "redis-c:6379"}
