
# A previous password is valid, too. Its file has the present one, except during a rotation.
users:
  - name: default           # for applications
    access: write
    allow_commands: [keys, flushdb, client list, client no-evict, config get, function load]   # frameworks use these
    password_file: /etc/ringmain/password
    previous_password_file: /etc/ringmain/previous-password
  - {name: admin, access: admin, password_file: /etc/ringmain/admin-password, previous_password_file: /etc/ringmain/previous-admin-password}

admin:
  address: 127.0.0.1:9380   # the dashboard
  token_file: /etc/ringmain/token   # changes need it; commands with sudo find it by themselves
  probe_address: ":9381"    # probes and metrics, for load balancers and Prometheus

drain: {delay: 2s}          # Sentinel clients change to another proxy before this one stops

databases: [0, 1]           # those that a cache reroutes, and in which a quorum keeps locks and counters

pools:
  main:
    managed: true
    # Only keys with these prefixes are spread over the nodes. All others share one node, as job queues need.
    spread: @SPREAD@
    # A script that uses a key of another node gets an error, instead of a wrong answer.
    strict_keys: true
    # A batch of GET, SET and the like on spread keys, such as Django's set_many, is atomic on each node instead of being refused.
    split_transactions: plain
    auth: {password_file: /etc/ringmain/server-password, previous_password_file: /etc/ringmain/previous-server-password}
    nodes:
