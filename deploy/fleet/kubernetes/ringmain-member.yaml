# The configuration of the members. `ringmain generate config full` explains all settings.

# Applications without a sidecar connect to this address, through the Service ringmain.
listeners:
  - address: ":6380"
users:
  - name: default
    password_file: /run/secrets/members/client-password
    access: write

admin:
  # For commands such as `ringmain adopt`, inside the Pod.
  address: 127.0.0.1:9380
  token_file: /run/secrets/members/admin-token
  # /livez, /readyz and /metrics for the kubelet and Prometheus, which connect to the
  # address of the Pod.
  probe_address: ":9381"

# During the delay, the Service stops sending clients. The sum of both times must be less than
# the Pod's terminationGracePeriodSeconds.
drain:
  delay: 5s
  timeout: 20s

# Each is a quarter of limits.memory, which is half of the container's memory limit.
limits:
  client_output: 32MiB
  node_queue: 32MiB

log:
  format: json

# The members agree among themselves which servers are in use. For this, two of the three must run.
topology:
  store: raft
  raft:
    address: "${POD_NAME}.ringmain-members:7390"
    # All interfaces, because the name of a new Pod may not resolve yet, or lead to the previous Pod.
    listen: 0.0.0.0:7390
    members:
      - ringmain-0.ringmain-members:7390
      - ringmain-1.ringmain-members:7390
      - ringmain-2.ringmain-members:7390
    data: /data/raft
# Raft has no TLS here, because the NetworkPolicy in services.yaml lets only the members connect.
accept: [plain_raft]

pools:
  main:
    on_node_down: reroute
    # The same servers as in ringmain-sidecar.yaml, in the same order.
    nodes:
      - {name: a, address: "${REDIS_A}"}
      - {name: b, address: "${REDIS_B}"}
      - {name: c, address: "${REDIS_C}"}
    auth:
      password_file: /run/secrets/ringmain/redis-password
