# Durable data, such as sessions and queues. If a primary fails, its replica takes over with all
# acknowledged writes. If you add a node, keys move to it while clients go on.
# Enter your servers, then run `ringmain check --servers`. All settings: `ringmain generate config full`.

listeners:
  - address: 127.0.0.1:6380   # for clients
    mode: standalone          # like a plain Redis; remove this line for cluster clients
admin:
  address: 127.0.0.1:9380     # for the dashboard, metrics and commands such as `ringmain reload`

topology:
  sole_proxy: true            # all clients use this one proxy; for several, see docs/machines.md

pools:
  main:
    managed: true             # all keys on the servers belong to this pool
    # spread: ["cache:"]      # only these keys are spread; all others share a node, as job queues need
    # Start the servers with `appendonly yes`, and without `replicaof`: Ringmain sets up the replication.
    # The first server may have your data. All others must be empty.
    nodes:                    # to add a node, list it here and run `ringmain reload`
      - {name: a, address: 127.0.0.1:7001, replicas: [127.0.0.1:7002]}
      # - {name: b, address: 127.0.0.1:7003, replicas: [127.0.0.1:7004]}
