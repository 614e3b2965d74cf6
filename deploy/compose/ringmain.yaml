# The configuration of both sidecars in compose.yaml. `ringmain generate config full` explains all settings.

# Ringmain listens on all interfaces of the container. compose.yaml decides who can connect.
listeners:
  - address: 0.0.0.0:6380
    allow_open: true

admin:
  # For commands such as `ringmain probe`, inside the container.
  address: 127.0.0.1:9380
  probe_address: 0.0.0.0:9381

# The sum of both times must be less than stop_grace_period in compose.yaml.
drain:
  delay: 0s
  timeout: 20s

# Each is a quarter of limits.memory, which is half of the container's memory limit.
limits:
  client_output: 32MiB
  node_queue: 32MiB

# The sidecars agree on the quorum which servers are in use. Up to three decide, and any others follow.
topology: {store: quorum, quorum: safe, max_members: 3}
databases: [0, 1]

quorums:
  safe: {nodes: ["quorum-a:6379", "quorum-b:6379", "quorum-c:6379"], node_timeout: 400ms}
locks:
  - {keys: "lock:*", quorum: safe, max_ttl: 2m}   # the longest lock; a server that has lost its data sits out for as long
counters:
  - {keys: "counter:*", quorum: safe}

# A cache: Ringmain may delete any key on these servers.
pools:
  main:
    on_node_down: reroute
    nodes:
      - {name: a, address: "${REDIS_A}"}
      - {name: b, address: "${REDIS_B}"}
      - {name: c, address: "${REDIS_C}"}
