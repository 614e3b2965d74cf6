# Ringmain's configuration: all settings, with their defaults. A setting that is left out
# or has no value has its default. Unknown settings are errors.
# Write durations as 250ms, 30s or 1h, and sizes as 64KiB, 64MiB, 1GiB or in bytes.
# ${NAME} in a value is replaced by an environment variable, ${NAME:-6380} has a default,
# and $${ means ${ itself. Inside [ ] and { } use quotes: ["${HOST}:7001"].
# Put passwords and other text with special characters in single quotes.
# Ringmain looks for files relative to the working directory, then to the folder of this file.

# The addresses that clients connect to (1 to 64): host:port, "[::1]:6380" in quotes, or
# unix:/run/ringmain.sock, which only the socket's owner and group can use (mode 0660).
listeners:
  - address: 127.0.0.1:6380
    # With standalone, clients see a plain Redis, which refuses CLUSTER. If empty, cluster
    # clients are served, too. With sentinel, it serves no keys, and tells Sentinel clients
    # which proxy to use. With replica, it is as standalone, and their replica.
    mode:
    # The names for which Sentinel listeners return this listener. If empty: its pool's name,
    # and mymaster if no other listener has a name.
    sentinel_names:
    # With mode: sentinel, the members of a fleet give each client the same answer, and keep
    # their clients through a stall of up to 3s. All members need it.
    agree: false
    # With mode: sentinel, the accounts in users can log in, besides the one in auth.
    accept_users: false
    # The login of a listener with mode: sentinel.
    auth:
      # If empty, it is the default user.
      username:
      # The password itself. Give at most one of password, password_file and password_env.
      password:
      # A file with the password, which is read again when it changes.
      password_file:
      # An environment variable with the password.
      password_env:
      # A second valid password, during a rotation. Give at most one of the three.
      previous_password:
      # A file with the previous password.
      previous_password_file:
      # An environment variable with the previous password.
      previous_password_env:
    # The host:port that cluster and Sentinel clients are told to connect to, if they come
    # through a port mapping or a load balancer. If empty, it is the address at which they
    # were accepted.
    announce:
    # The pool that stores all keys of this listener's clients. If empty, the routes below decide.
    pool:
    # Encrypts client connections, with TLS 1.2 or later: remove `# ` (with the space) from
    # the lines below. The files are in PEM format, and are read again when they change.
    # With client_ca_file, clients must present a certificate that one of the CAs in it has
    # signed.
    # tls:
    #   cert_file: /etc/ringmain/server.crt
    #   key_file: /etc/ringmain/server.key
    #   client_ca_file: /etc/ringmain/clients-ca.crt
    #   # true also accepts clients without TLS, while the applications switch.
    #   optional: false

    # true lets other machines connect without a login. With false, a listener needs users or
    # tls.client_ca_file, unless its address is a loopback address, and the servers need no password.
    allow_open: false

# HTTP, for monitoring and operators.
admin:
  # /livez, /readyz, /metrics, /version and the API for operators, for this machine only.
  # "" turns it off.
  address: 127.0.0.1:9380
  # A second address, such as 0.0.0.0:9381, with only /livez, /readyz and /metrics: for the
  # probes of Kubernetes, and for Prometheus on other machines. If empty, it is off.
  probe_address:
  # Lets commands from other machines in at probe_address. They need the token, which is not encrypted.
  remote: false
  # A file with a token, for example from `openssl rand -hex 32`. Every change then needs it.
  # Without one, only root and Ringmain's own user can make changes, with `ringmain reload` etc.
  token_file:
  # Instead of the file, the name of an environment variable that contains the token.
  token_env:

# The accounts that clients can log in as (at most 1000). If there are none, no login is
# required and all commands are allowed. AUTH with only a password logs in as the user
# called default.
# users:
#   - name: default
#     # The password. Give exactly one of these: a file with the password, the name of an
#     # environment variable, or the password itself, which all readers of config.yaml then see.
#     password_file: /run/secrets/ringmain
#     password_env:
#     password:
#     # A second valid password, for the time in which clients change to the new one. Give at
#     # most one of the three. See "Change passwords" in docs/machines.md.
#     previous_password_file:
#     previous_password_env:
#     previous_password:
#     # read, write (includes read) or admin; docs/reference/commands.md lists what each command needs.
#     access: write
#     # Further commands, such as [keys, flushdb, client list].
#     allow_commands:
#     # Added to every key and channel of this user. So the user sees no other keys and channels.
#     key_prefix:
#     # Limits the account to the listeners of this pool. If empty, it is valid on all listeners.
#     pool:
#   - {name: shop, password_env: SHOP_PASSWORD, access: write, key_prefix: "shop:"}

# The number of event loops, each with its own connection to every server (0 to 64).
# 0 means one for each CPU that the process may use, at most 4.
loops: 0

# Where this proxy runs, such as eu-1a or ${ZONE}. Reads from replicas prefer servers in the
# same zone.
zone: ""

# The limits for clients and buffers.
limits:
  # The maximum number of connected clients (1 to 1000000). An idle client takes less than 1 KiB.
  clients: 10000
  # The size of the largest request (1KiB to 1GiB).
  request: 64MiB
  # The number of arguments of a request (16 to 16777216).
  arguments: 1048576
  # Memory for the unread replies and pending requests of one client (1MiB to 16GiB, at most
  # a quarter of limits.memory).
  client_output: 128MiB
  # Memory for the pending requests to one server (1MiB to 16GiB, at most a quarter of
  # limits.memory).
  node_queue: 128MiB
  # Memory for all buffers together (16MiB to 1024GiB). 0 means half of the cgroup's memory
  # limit, but at most 1GiB; without such a limit, 1GiB.
  memory: 0

# The timeouts of client connections.
timeouts:
  # A client that sends nothing for this time is disconnected (1s to 8760h). 0s: never.
  client_idle: 0s
  # A client with unread replies that neither reads nor sends for this time is disconnected
  # (100ms to 24h).
  client_stall: 30s
  # A client that is silent for this time gets a TCP keep-alive, so that firewalls and balancers
  # keep its connection (5s to 2h). 0s: never.
  client_keepalive: 30s

# The shutdown after SIGTERM or Ctrl-C. A second signal ends Ringmain at once.
drain:
  # How long Ringmain still accepts clients, while /readyz already returns an error (0s to 10m).
  delay: 0s
  # After the delay, running commands have this time to finish (100ms to 24h).
  timeout: 30s

# Logging, to standard error.
log:
  # The lowest level that is logged: debug, info, warn or error.
  level: info
  # text, or json for programs.
  format: text

# The log of slow commands, which clients read with SLOWLOG.
slowlog:
  # Commands that take at least this time are logged (0s to 1h). 0s logs all commands.
  threshold: 10ms
  # The number of entries to keep (0 to 10000). 0 turns the log off.
  entries: 128

# Traces of commands for an OpenTelemetry collector. They show which server executed a command,
# and what the time was spent on.
tracing:
  # The URL of a collector that accepts OTLP over HTTP, such as http://localhost:4318. "" turns
  # tracing off.
  endpoint: ""
  # Whether to trace all commands in the log of slow commands.
  slow: true
  # The share of all commands that are traced, chosen at random (0 to 1).
  sample: 0
  # A file with HTTP headers for the collector, such as api-key=SECRET, one in each line.
  headers_file: ""
  # Instead of the file, the name of an environment variable that contains the headers.
  headers_env: ""
  # The CA that has signed the collector's certificate. "" means the CAs of the operating system.
  ca_file: ""

# The groups of servers, by name. Each key of a pool is stored on one of its servers. There can
# be 1 to 64 pools, with at most 1000 servers in total.
pools:
  main:
    # Servers inside Ringmain, to try it out (1 to 16). They lose their data when Ringmain stops.
    # If you change the number and reload, all commands wait while the keys are copied.
    embedded: 3

    # Your own Redis servers. To use them, remove the line with `embedded`, and `# ` (with
    # the space) from `nodes` and the servers below.
    # - name decides which keys a server stores. So a server keeps its keys if its address
    #   changes. If you give no name, the address is the name.
    # - address is host:port, "[::1]:7001" in quotes, or unix:/run/redis.sock. Ringmain looks
    #   a host name up for every new connection. All its addresses must lead to the same data.
    #   A URL such as rediss://user:password@host:6380/0 also sets auth, tls and database.
    # - weight is the server's share of the keys, relative to the others (1 to 100, more
    #   with ketama and modula; the default is 1).
    # - replicas are the addresses of the server's replicas (at most 16). In a managed pool,
    #   Ringmain sets them up and fails over: see docs/durable.md. Also see `reads` below.
    # A list of addresses is enough, too: nodes: [127.0.0.1:7001, 127.0.0.1:7002]
    # nodes:
    #   - {name: a, address: 127.0.0.1:7001, weight: 1, replicas: []}
    #   - {name: b, address: 127.0.0.1:7002, weight: 1}
    #   - {name: c, address: 127.0.0.1:7003, weight: 1}

    # How Ringmain finds the servers:
    #   static    nodes has their addresses.
    #   sentinel  Ringmain asks Redis Sentinel for the address of each primary, and follows
    #             its failovers. Instead of an address, each node has a `master`: the name of
    #             the primary in Sentinel. Remove the # from `sentinel` and `nodes` below.
    #   dns       The servers are all addresses of the names in nodes, such as
    #             [cache.default.svc:6379]. Keys move when the addresses change. Not with
    #             on_node_down: reroute.
    #   cluster   The servers are a Redis Cluster. nodes has the addresses of some of them, such
    #             as [10.0.0.1:6379, 10.0.0.2:6379]. The cluster decides where keys are.
    discovery: static
    # sentinel:
    #   # The addresses of all sentinels, host:port (1 to 16).
    #   addresses: ["127.0.0.1:26379", "127.0.0.1:26380", "127.0.0.1:26381"]
    #   # The login at the sentinels, as in auth below.
    #   auth:
    #     username:
    #     password:
    #     password_file:
    #     password_env:
    #     previous_password:
    #     previous_password_file:
    #     previous_password_env:
    #   # The encryption of the connections to the sentinels, as in tls below.
    #   tls:
    #     ca_file:
    #     cert_file:
    #     key_file:
    #     server_name:
    #     verify:
    # nodes: [{name: a, master: mymaster-a, weight: 1}, {name: b, master: mymaster-b}]

    # For discovery: dns.
    dns:
      # The IP address and port of a DNS server. If empty, Ringmain uses that of the system.
      server:
      # The time between two look-ups (1s to 1h). If a server fails, the next look-up comes sooner.
      interval: 5s

    # The database in which the servers store the keys (0 to 2147483646). For clients, it is database 0.
    database: 0
    # How keys are distributed over the servers:
    #   ring    Consistent hashing: if you add or remove a server, only its own keys move. A server
    #           has 640 points on the ring for each unit of its weight, and all pools 2000000 at most.
    #   ketama  The consistent hashing of twemproxy, with the same result for every key.
    #   modula  The modulo distribution of twemproxy. If you add or remove a server, nearly
    #           all keys move.
    #   jump    Distributes keys very evenly, but without weights. Add and remove servers only
    #           at the end of the list.
    #   maglev  Distributes keys evenly, and takes little memory. If you add or remove a server,
    #           a few keys of the other servers move, too.
    distribution: ring
    # The hash function for keys: xxh64, or one of twemproxy's: one_at_a_time md5 crc16 crc32 crc32a
    # fnv1_64 fnv1a_64 fnv1_32 fnv1a_32 hsieh murmur jenkins.
    hash: xxh64
    # If a key has text between these two characters, only that text is hashed. So {user1}:a
    # and {user1}:b are on the same server. "" means that the whole key is always hashed.
    hash_tag: "{}"
    # The prefixes of the keys to hash, such as ["cache:", "session:"]. All other keys then stay
    # together on one server, as job queues need. If left empty, all keys are hashed.
    spread:
    # With true, a command, transaction or script can only use keys with the same hash tag
    # together, as in a Redis Cluster. MGET, MSET, DEL and the like still take any keys. With
    # false, keys that share a server by luck work if they are declared: `ringmain plan` shows them.
    strict_keys: false
    # With true, a transaction with keys on several servers runs as one transaction on each of
    # them, and is atomic only for each server. With false, or after WATCH, it gets CROSSSLOT.
    # If left empty, a pool that reroutes splits those that only have GET, SET, DEL and the like.
    # With plain, any pool splits those, if all their keys are spread.
    split_transactions:

    # With true, admin accounts can change settings about data on all servers with CONFIG SET,
    # as Spring Session does when it starts. Never paths, passwords, addresses or replication.
    allow_config_set: false
    # With true, keys move with their servers when you change `nodes` or the hash settings, or
    # drain a server; docs/servers.md has examples. All keys on the servers must belong to this
    # pool, because Ringmain deletes keys where they do not belong. Also set `sole_proxy: true`
    # or a store in `topology` below. on_node_down: reroute implies it.
    managed: false
    # How many servers of a node must have a write before Ringmain acknowledges it (1 to 17).
    # More than 1 needs a managed pool with enough replicas in every node.
    min_copies: 1
    # With true, a server with replica-priority 0 is about to stop: a primary hands its role
    # over, and a replica is dropped. This is for managed pools with replicas.
    hand_over: false
    # How the keys of a managed pool move.
    moves:
      # keep: keys are copied to their new servers. forget (only with reroute): they are missing there.
      keys: keep
      # Keys to copy per second (up to 10000000). Each KiB of a larger value counts as a key. 0: no limit.
      rate: 10000
      # How long commands may wait while the last changes are copied (1ms to 3s).
      max_pause: 75ms
      # How long writes to large, busy keys and to consumer groups may wait before that (1ms to 1m).
      max_busy_pause: 3s
      # true: a durable pool also moves keys of which a part cannot be copied, such as compaction rules.
      accept_loss: false
      # The servers that keep their keys when they leave a durable pool. Others are emptied.
      # keep_data: [old.example.com:6379]

    # What happens to the keys of a server that is down. With fail, commands on these keys
    # return an error until the server is back. With wait, for queues and sessions, they wait for
    # the server instead, and a client is disconnected where it would get CLUSTERDOWN or UNCERTAIN.
    # With both, unless the pool is managed, Ringmain never deletes anything, and several proxies
    # can use the same servers. For a managed pool with replicas, use wait, its default.
    on_node_down: fail
    # With reroute, for caches, the other servers take over these keys until the server is
    # back; docs/caches.md explains how. Ringmain DELETES data: some or all keys on the server
    # that is back, and everything in refuge_database on every server. So only this pool may use
    # the servers, and only through this proxy: confirm this with `sole_proxy: true` in
    # `topology` below. (docs/servers.md#run-several-proxies explains how several proxies can use reroute.) If a
    # server has keys that belong elsewhere at the first start, Ringmain does not use it until you
    # run `ringmain adopt main`. To use reroute, remove the line `on_node_down: fail`, and `# `
    # (with the space) from the lines below.
    # on_node_down: reroute
    # # What Ringmain deletes from a server that is back. invalidate: the keys that clients wrote
    # # on other servers while it was down, or everything if Ringmain does not know all these
    # # keys. flush: always everything.
    # on_node_return: invalidate
    # # The database in which each server stores the keys that it has taken over from other
    # # servers (1 to 2147483646). It must not be used for anything else. Clients cannot SELECT it.
    # refuge_database: 15

    # Which servers answer commands that only read. primary: the server of the key. replica: the
    # replicas of this server, or the server itself if no replica can. any: the server or any of
    # its replicas. In a managed pool, only replicas with all acknowledged writes answer. In other
    # pools, replicas lag behind: clients may not see the latest writes, not even their own, and a
    # later read may return an older value.
    reads: primary
    # Where the servers are, for `zone` above. A Valkey server that is not listed here is in its
    # availability-zone.
    # zones:
    #   - {name: eu-1a, servers: [127.0.0.1:7001]}

    # Makes Ringmain send late reads to another replica, too. The client gets the first reply. This
    # needs two servers that answer the same reads. Ringmain never sends writes twice.
    # hedge:
    #   # When a read is late: p99, if it takes longer than 99 % of the reads of the last
    #   # minute, or a time (1ms to less than timeouts.request).
    #   after: p99
    #   # The reads that may be sent twice, in percent of all reads (1 to 100).
    #   budget_percent: 5

    # Ringmain answers GET for these keys from its own memory. Choose keys that are read often
    # and seldom change. See docs/caches.md#cache-hot-keys-in-the-proxy for what clients can rely on.
    near_cache:
      # Patterns of keys (at most 100), such as ["config:*"]. If there are none, nothing is cached.
      keys:
      # The size of the cache (1MiB to 64GiB).
      memory: 64MiB
      # After this time, Ringmain reads a value from the server again (1s to 24h). In a
      # Redis Cluster and with embedded servers, it does so after 1s.
      max_ttl: 1m
    # The timeouts of connections to the servers.
    timeouts:
      # How long it may take to connect to a server and to log in (10ms to 1m).
      connect: 500ms
      # How long a client waits for a reply before it gets an error (1ms to 10m).
      request: 1s
      # The same for commands that may take long, such as KEYS (request to 24h).
      slow: 30s
      # With on_node_down: wait, how long a command waits for a server that is down (1ms to 24h).
      wait: 30s
      # With on_node_down: reroute, how long a command waits for a slow server, or until another one has taken over. 0s: not at all.
      reroute: 10s
    # Health checks. Each server has a connection of its own for them. While a server is
    # down, commands for it return an error at once, or wait (on_node_down).
    health:
      # The time from the start of a check to the start of the next one (50ms to 10m).
      interval: 1s
      # The time that a check may take, including the time to connect (10ms to 1m).
      timeout: 500ms
      # The number of failed checks in a row after which a server is marked down (1 to 100). If it
      # refuses connections, one failed check is enough.
      fall: 3
      # With on_node_down: reroute, the silence after which a server is marked down without failed
      # checks, if the others answer meanwhile (200ms to 1m, or 0s for never). If you only set
      # interval, timeout or fall, it is 0s.
      reroute_after: 400ms
      # The number of successful checks in a row after which it is marked up again (1 to 100).
      rise: 2
      # The minimum time for which a server stays marked down (0s to 1h). If the server soon fails
      # again, this time doubles, up to hold_max.
      hold: 1s
      # The limit up to which the time in hold can double (hold to 24h).
      hold_max: 1m
      # With on_node_down: reroute, how many of the servers may be out of use at the same time, in
      # percent (0 to 100). The number of servers is rounded down. If more servers fail, commands
      # on their keys return an error.
      max_down_percent: 50
    # true: Ringmain connects to the servers when it starts. false: when a client first needs them.
    preconnect: true
    # Ringmain's account on the servers. Give the password in one of the three ways, or not at all.
    auth:
      # The ACL user. If empty, the default user.
      username:
      # The password itself. It is better to use one of the next two.
      password:
      # A file with the password. When it changes, new connections use the new password.
      password_file:
      # The name of an environment variable with the password.
      password_env:
      # Tried if the password is rejected, during a rotation. Give at most one of the three.
      previous_password:
      # A file with the previous password.
      previous_password_file:
      # An environment variable with the previous password.
      previous_password_env:
    # Encrypts the connections to the servers, with TLS 1.2 or later: remove `# ` (with the
    # space) from the lines below, and delete those that you do not need. `tls: {}` is enough
    # if the system trusts the CA of the servers. The files are in PEM format, and are read
    # again when they change. server_name is the host name that must be in the certificates of
    # the servers. By default, it is the host in the address of each server. verify: ca does not check
    # this name, so ca_file can have a self-signed certificate. verify: none checks nothing.
    # tls:
    #   ca_file: /etc/ringmain/redis-ca.crt
    #   cert_file: /etc/ringmain/client.crt
    #   key_file: /etc/ringmain/client.key
    #   server_name: redis.internal
    #   verify: full
    #   optional: false  # true also accepts servers without TLS, while you switch them

    # Servers with a login or encryption of their own, with the same keys as above. `auth: {}` means
    # no login. Keep an entry until its server has left the pool.
    # addresses:
    #   - address: old.internal:6379
    #     auth: {password_file: /etc/ringmain/old-password}
    #     tls: false

# The rules that decide which pool stores a key (at most 1000). If several prefixes match a key,
# the longest one applies. One route must have no prefix: it applies to all keys that match no
# other route. Commands on all keys, such as SCAN and FLUSHALL, work only on the pool of this
# route. You need no routes if there is only one pool, or if every listener has a pool of its own.
# routes:
#   - {prefix: "session:", pool: sessions}
#   - {pool: main}

# The databases that pools with on_node_down: reroute reroute, and in which the patterns of locks
# and counters apply (0 to 63, including 0). Without this setting, it is only database 0. Each
# needs a refuge of its own, counting down from refuge_database: here, 15 and 14.
# databases: [0, 1]

# Ringmain can store locks and counters on a quorum: 3 or 5 Redis servers that you use for nothing
# else. A majority of them must agree on each change. docs/quorums.md explains how to set up these
# servers. They need appendonly yes, appendfsync always and maxmemory-policy noeviction, and no
# replica may ever replace one of them. Prepare them once with `ringmain quorum init safe`.
# Remove `# ` (with the space) from quorums, locks and counters. A reload applies this, without a
# restart: see docs/servers.md#reload-the-configuration.
# quorums:
#   safe:
#     # 3 or 5 addresses. All proxies must have the same list in the same order. The servers
#     # must not be in a pool or in another quorum.
#     nodes: ["127.0.0.1:7201", "127.0.0.1:7202", "127.0.0.1:7203"]
#     # The number of servers to run inside Ringmain instead of nodes, to try it out (1, 3 or 5).
#     embedded:
#     # fsync_always: the servers keep every acknowledged write; Ringmain checks their settings.
#     # none: they may lose data in a restart. This is enough for locks without fencing numbers.
#     persistence: fsync_always
#     # How long Ringmain waits for a server's reply (5ms to 400ms).
#     node_timeout: 400ms
#     # Ringmain's account on the servers, as in a pool.
#     auth:
#       username:
#       password:
#       password_file:
#       password_env:
#       previous_password:
#       previous_password_file:
#       previous_password_env:
#     # Encrypts the connections to the servers, as in a pool.
#     # tls:
#     #   ca_file: /etc/ringmain/redis-ca.crt
#     #   cert_file: /etc/ringmain/client.crt
#     #   key_file: /etc/ringmain/client.key
#     #   server_name: redis.internal
#     #   verify: full
#     timeouts:
#       # How long it may take to connect to a server and to log in (10ms to 1m).
#       connect: 500ms
#
# # Which keys are locks (at most 100 patterns). If a key matches several patterns, the first one
# # applies; locks come before counters. Routes apply only to keys that match no pattern.
# locks:
#     # The pattern, as for KEYS. It must match the whole key, with the key_prefix of the user.
#   - keys: "lock:*"
#     quorum: safe
#     # redlock: the quorum stores the locks. owner: a pool stores them, as ordinary keys, and a lock
#     # is lost if its server fails.
#     mode: redlock
#     # The shortest and the longest TTL that clients can request (10ms to 1h). A server that may
#     # have lost locks does not vote on locks until max_ttl has passed.
#     min_ttl: 100ms
#     max_ttl: 1m
#     # The TTL of locks that clients take without one (min_ttl to max_ttl). 0s: clients must give one.
#     default_ttl: 0s
#     # How long a client can keep a lock by extending it (max_ttl to 8760h). 0s: forever.
#     max_hold: 0s
#     # How much clocks may differ in speed, as a fraction of the TTL (0 to 0.1).
#     drift_factor: 0.01
#     # How long Ringmain waits for a server's reply, as a fraction of the TTL (0.001 to 0.25). The
#     # result is at least 5ms, and at most node_timeout.
#     node_timeout_factor: 0.05
#     # How often Ringmain tries again if several clients wanted a free lock at the same time and
#     # none got a majority (0 to 20).
#     split_retries: 3
#     # true: the servers keep a lock slightly longer than its TTL, so that the client can count
#     # the TTL from the reply.
#     pad_ttl: true
#     # auto: RINGMAIN.LOCK and RINGMAIN.FENCE return a fencing number, which is larger for each new
#     # holder of a lock. off: there are no fencing numbers.
#     fencing: auto
#     # true: DEL deletes a lock even if another client holds it. false: DEL returns an error.
#     allow_del: false
#
# # Which keys are counters (at most 100 patterns).
# counters:
#   - keys: "counter:*"
#     quorum: safe
#     # linearizable: the quorum stores the counters. owner: a pool stores them, as ordinary keys.
#     mode: linearizable
#     # A command that takes longer returns an error (50ms to 1m).
#     deadline: 2s
#     # How many commands on one counter can share a round trip to the servers (1 to 65536).
#     max_batch: 4096
#     # consistent_quorum: to read a counter, Ringmain asks a majority of the servers. If their values
#     # differ, the servers must agree on one. identity: they must always agree, which takes longer.
#     read: consistent_quorum
#     # If a server of the quorum has this number of keys, including deleted counters, Ringmain
#     # creates no more counters (1 to 100000000).
#     max_keys: 1000000
#     # auto: if a server has lost its data, Ringmain copies it back from the other servers. off: the
#     # server does not vote until you change this setting to auto.
#     repair: auto

# Patterns for the locks, queues and lists of tags that a cache may lose, such as
# ["*tag:*:entries"]. It refuses all others. RINGMAIN_MAY_FORGET adds to this list.
may_forget:

# Risks that Ringmain would otherwise refuse: undeclared_keys, other_lists, saved_roles,
# mixed_releases, plain_raft and unused_variables. RINGMAIN_ACCEPT adds to this list.
accept:

# How proxies agree on which servers are in use, for managed pools and those that reroute.
topology:
  # Where several proxies store their common decisions. local: nowhere, because this proxy decides
  # alone. quorum: on one of the quorums above. etcd, zookeeper: in this program. raft: on the
  # proxies' own disks. follow: this proxy takes no part in the decisions, and reads them from the
  # servers of the pool. Of the proxies that take part, one makes the decisions. If it fails,
  # another one takes over. docs/servers.md#run-several-proxies has examples.
  store: local
  # true confirms that only this proxy connects to the servers of these pools: no other proxy, and
  # no client directly. With store: local, managed pools and rerouting require true.
  sole_proxy: false
  # For store: quorum, the name of the quorum.
  quorum:
  # For the stores quorum, etcd and zookeeper: how many proxies act as members at a time (3 to 15).
  # The others follow, and replace members that leave. With 0, each proxy is a member.
  max_members: 0
  # For store: etcd.
  etcd:
    # The addresses of the members of etcd (1 to 16), such as [10.0.0.1:2379, 10.0.0.2:2379].
    endpoints:
    # All names of Ringmain's keys in etcd begin with this. Pools with the same name but different
    # servers need different prefixes.
    prefix: ringmain/
    # Ringmain's account, if etcd requires a login.
    auth:
      # The name of the account.
      username:
      # The password itself. It is better to use one of the next two.
      password:
      # A file with the password.
      password_file:
      # The name of an environment variable with the password.
      password_env:
      # Tried if the password is rejected, during a rotation. Give at most one of the three.
      previous_password:
      # A file with the previous password.
      previous_password_file:
      # An environment variable with the previous password.
      previous_password_env:
    # Encrypts the connections: remove `# ` (with the space) from the lines below.
    # tls:
    #   ca_file: /etc/ringmain/etcd-ca.crt
    #   cert_file: /etc/ringmain/etcd-client.crt
    #   key_file: /etc/ringmain/etcd-client.key
    #   server_name: etcd.internal
    #   verify: full
  # For store: raft.
  raft:
    # The address at which the other members reach this proxy, such as 10.0.0.1:7390. It must be
    # one of the addresses in members. A single member needs neither, and then opens no port.
    address:
    # The address on which this proxy listens for the other members, if that is not address. In
    # containers, use 0.0.0.0:7390, because the name of a container may not resolve while it starts.
    listen:
    # The members are the proxies that store the decisions: 1, 3 or 5. All members
    # must have the same list of addresses, such as [10.0.0.1:7390, 10.0.0.2:7390, 10.0.0.3:7390].
    members:
    # This member's folder, such as /var/lib/ringmain/raft. Ringmain creates it if it is missing.
    data:
    # Encrypts the connections between the members, which check each other's certificates:
    # remove `# ` (with the space) from the lines below. Without TLS, everyone who can connect to
    # address can change which servers are in use.
    # tls:
    #   ca_file: /etc/ringmain/members-ca.crt
    #   cert_file: /etc/ringmain/member.crt
    #   key_file: /etc/ringmain/member.key
    #   server_name: members.internal
    #   verify: full
  # For store: zookeeper.
  zookeeper:
    # The addresses of the ZooKeeper servers (1 to 16), such as [10.0.0.1:2181, 10.0.0.2:2181].
    servers:
    # The path of the znode below which Ringmain creates its own znodes. Pools with the same name
    # but different servers need different prefixes.
    prefix: /ringmain
    # Ringmain's account (digest). Only this account can use the znodes that Ringmain creates.
    auth:
      # The name of the account.
      username:
      # The password itself. It is better to use one of the next two.
      password:
      # A file with the password.
      password_file:
      # The name of an environment variable with the password.
      password_env:
      # Tried if the password is rejected, during a rotation. Give at most one of the three.
      previous_password:
      # A file with the previous password.
      previous_password_file:
      # An environment variable with the previous password.
      previous_password_env:
    # Encrypts the connections: remove `# ` (with the space) from the lines below.
    # tls:
    #   ca_file: /etc/ringmain/zookeeper-ca.crt
    #   cert_file: /etc/ringmain/zookeeper-client.crt
    #   key_file: /etc/ringmain/zookeeper-client.key
    #   server_name: zookeeper.internal
    #   verify: full
