# The configuration of the sidecars. It differs from deploy/kubernetes/ringmain.yaml in `topology`
# and `on_node_down`.

# Only the containers of the Pod can connect, because they share the loopback interface.
listeners:
  - address: 127.0.0.1:6380
    allow_open: true

admin:
  # For commands such as `ringmain probe`, inside the Pod.
  address: 127.0.0.1:9380
  # /livez, /readyz and /metrics for the kubelet and Prometheus, which connect to the
  # address of the Pod.
  probe_address: ":9381"

# A sidecar stops after the application has ended, so it need not wait for load balancers.
# The sum of both times must be less than the Pod's terminationGracePeriodSeconds.
drain:
  delay: 0s
  timeout: 20s

# Each is a quarter of limits.memory, which is half of the container's memory limit.
limits:
  client_output: 32MiB
  node_queue: 32MiB

log:
  format: json

# The sidecars read from the Redis servers what the members have decided.
topology:
  store: follow

pools:
  main:
    on_node_down: reroute
    # The same servers as in ringmain-member.yaml, in the same order.
    nodes:
      - {name: a, address: "${REDIS_A}"}
      - {name: b, address: "${REDIS_B}"}
      - {name: c, address: "${REDIS_C}"}
    auth:
      password_file: /run/secrets/ringmain/redis-password
