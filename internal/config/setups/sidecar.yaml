# A sidecar for each application, all with this file: a cache that reroutes around a dead server, with Redlock and safe counters.
# Enter six new servers, then run `ringmain quorum init --at-once`, once. See docs/sidecar.md.
listeners:
  - address: 127.0.0.1:6380   # for clients
    mode: standalone          # like a plain Redis; remove this line for cluster clients
admin: {address: 127.0.0.1:9380}   # for the dashboard, metrics and commands such as `ringmain status`
topology: {store: quorum, quorum: safe, max_members: 3}   # three sidecars decide, and the others follow
databases: [0, 1]             # these are rerouted, and can have locks and counters
pools:
  main:
    on_node_down: reroute     # Ringmain deletes whatever may be outdated in the cache, so keep nothing else on its servers
    nodes:                    # to add a server, list it here and deploy the sidecars again
      - {name: a, address: 127.0.0.1:7001}
      - {name: b, address: 127.0.0.1:7002}
      - {name: c, address: 127.0.0.1:7003}
quorums:                      # servers with `appendonly yes` and `appendfsync always`
  safe: {nodes: [127.0.0.1:7201, 127.0.0.1:7202, 127.0.0.1:7203], node_timeout: 400ms}
locks:
  - {keys: "lock:*", quorum: safe, max_ttl: 2m}   # the longest lock; a server that has lost its data sits out for as long
  - {keys: "redlock:*", quorum: safe, max_ttl: 2m}
  - {keys: "mutex:*", quorum: safe, max_ttl: 2m}
  - {keys: ":1:lock:*", quorum: safe, max_ttl: 2m}   # Django's locks whose names begin with lock:
  - {keys: "*cache[-_:]lock:*", quorum: safe, max_ttl: 2m}   # likewise Laravel's
  - {keys: "*cache_:lock:*", quorum: safe, max_ttl: 2m}   # and those of Laravel 9 and 10
counters: [{keys: "counter:*", quorum: safe}]
