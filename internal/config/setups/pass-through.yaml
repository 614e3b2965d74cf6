# Pass-through to a hosted server, Sentinel or a Redis Cluster, whose owner keeps control. Ringmain
# moves and deletes no keys, and promotes no replica. Other proxies and clients may use the servers, too.
# Enter your servers, then run `ringmain check --servers`. All settings: `ringmain generate config full`.

listeners:
  - address: 127.0.0.1:6380   # for clients
    mode: standalone          # like a plain Redis; remove this line for cluster clients
    # allow_open: true        # or add users: servers with a password need one of the two
admin:
  address: 127.0.0.1:9380     # for the dashboard, metrics and commands such as `ringmain reload`

pools:
  main:
    # Keep one of the three blocks. A hosted server, with a URL such as rediss://user:password@host:6380:
    nodes: [{name: a, address: "${REDIS_URL:-redis://127.0.0.1:6379}"}]

    # Sentinel, with the name that it has for the primary:
    # discovery: sentinel
    # sentinel: {addresses: [127.0.0.1:26379, 127.0.0.1:26380, 127.0.0.1:26381]}
    # nodes: [{name: a, master: mymaster}]

    # A Redis Cluster, with some of its nodes:
    # discovery: cluster
    # nodes: [127.0.0.1:7001, 127.0.0.1:7002]
