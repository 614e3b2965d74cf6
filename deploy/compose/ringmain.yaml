# The configuration of Ringmain for compose.yaml. `ringmain generate config full` explains all settings.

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

pools:
  main:
    nodes:
      - {name: a, address: "${REDIS_A}"}
      - {name: b, address: "${REDIS_B}"}
      - {name: c, address: "${REDIS_C}"}
