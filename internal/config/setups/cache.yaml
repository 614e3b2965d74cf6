# A cache: it forgets rather than fails. While a server is down, the others take over its keys,
# without their values. Ringmain deletes whatever may be outdated, so keep nothing else on these servers.
# Enter your servers, then run `ringmain check --servers`. All settings: `ringmain generate config full`.

listeners:
  - address: 127.0.0.1:6380   # for clients
    mode: standalone          # like a plain Redis; remove this line for cluster clients
admin:
  address: 127.0.0.1:9380     # for the dashboard, metrics and commands such as `ringmain reload`

topology:
  sole_proxy: true            # all clients use this one proxy; for several, see docs/servers.md#run-several-proxies

databases: [0, 1]             # these are rerouted; Ringmain reserves databases 14 and 15 for that

pools:
  main:
    on_node_down: reroute
    nodes:                    # to add a server, list it here and run `ringmain reload`
      - {name: a, address: 127.0.0.1:7001}
      - {name: b, address: 127.0.0.1:7002}
      - {name: c, address: 127.0.0.1:7003}
