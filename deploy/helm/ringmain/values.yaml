# docs/kubernetes.md has examples.

# cache: the servers evict keys, and one that restarts is empty. durable: each server has a replica, and no key is evicted.
# An upgrade cannot change this.
setup: cache

# `make image` builds this image. Load it into your nodes, or push it to your registry and name it here.
image:
  # Without the tag.
  repository: localhost/ringmain
  tag: latest
  pullPolicy: IfNotPresent
# For this image, such as [{name: registry}].
imagePullSecrets: []

# Sets no user or group ids, so that OpenShift can choose them. A change replaces all Pods, which empties a cache.
openShift: false

auth:
  # A Secret with the keys `password` (for clients) and `redis-password` (of the servers). If empty, the chart generates both, and
  # keeps them in upgrades. `helm template` cannot see earlier passwords, so tools that use it, such as Argo CD, need this value.
  # You can change both in the Secret, and clients may also use its key `previous-password`. An upgrade can only switch to a Secret with
  # the same redis-password. Members and followers mount all its keys. A quorum also needs `quorum-password` and `quorum-admin-password`.
  existingSecret: ""
  # A Secret with the admin token of members and followers in the key `token`. The dashboard needs it to show keys and to drain.
  tokenSecret: ""
  # Commands that clients may use besides those that read and write keys, such as [flushall, keys, config get]. No Pod restarts.
  allowCommands: []

# TLS for the clients of the Service.
tls:
  # A Secret with `tls.crt` and `tls.key`, as cert-manager writes it. Proxies pick up a renewed certificate.
  existingSecret: ""
  # Also accepts clients without TLS on the same port, so that applications can switch one by one.
  optional: false
  # Asks clients for a certificate from the CA in the Secret's key `ca.crt`.
  authClients: false

# The Service for clients.
service:
  # Or NodePort, or LoadBalancer. With these, you can also set nodePort, externalTrafficPolicy, loadBalancerClass and
  # loadBalancerSourceRanges.
  type: ClusterIP
  port: 6380
  annotations: {}
  labels: {}

# For all objects but Pods and the claims of StatefulSets.
commonLabels: {}
commonAnnotations: {}

# For all Pods. The sections servers, quorum, members, followers, scaler and backup take the same four values, which go first. Except for scaler,
# they also take extraContainers, extraInitContainers and extraVolumes, and extraVolumeMounts and extraEnv for their main container.
# A container without a securityContext runs as the user of its Pod, without privileges. A change replaces the Pods,
# which empties a cache.
podLabels: {}
podAnnotations: {}
affinity: {}
priorityClassName: ""

# The Redis servers of the chart.
servers:
  # Change it and run `helm upgrade`: the keys move. A cache needs at least 3. With setup: durable, it counts nodes of two servers.
  count: 3
  # It needs sh, sleep and the program, and for the quiet stop of a cache its client, such as redis-cli.
  image: docker.io/library/redis:7.2-alpine
  # Or valkey-server, with an image such as docker.io/valkey/valkey:8.1-alpine.
  program: redis-server
  imagePullSecrets: []
  # In mb or gb, as Redis writes it. The memory in resources and the size of the volume follow it.
  maxmemory: 256mb
  # More arguments of redis-server, such as [--maxmemory-policy, allkeys-lfu].
  args: []
  # auto is 1.5 * maxmemory for a cache, and at least 384Mi. With setup: durable, it is what a full copy can need:
  # 1.25 * (2 * maxmemory + replicaBuffer).
  resources:
    requests: {cpu: 100m, memory: auto}
    limits: {cpu: "1", memory: auto}
  nodeSelector: {}
  tolerations: []
  # How long the server in a new Pod waits before it starts. It must be longer than your DNS caches the Pod's earlier address.
  startDelaySeconds: 35
  # The rest is for setup: durable.
  # Holds the writes while a replica gets its full copy, which fails if they do not fit. Set this instead of
  # client-output-buffer-limit in args, because the memory follows it.
  replicaBuffer: 256mb
  # Each server's volume, for its append-only file.
  volume:
    # auto is four times maxmemory, and at least 2Gi. An upgrade can enlarge the volumes, if their StorageClass allows it. With "", the
    # file ends with the Pod; an upgrade cannot switch to or from that.
    size: auto
    # The size of the installation. Tools that use `helm template`, such as Argo CD, need it once size is larger.
    initialSize: ""
    # If empty, the cluster's default. An upgrade cannot change it.
    storageClass: ""
  # Two zones, such as [eu-1a, eu-1b]. Each node then has a server in both, and proxies read from the one in their zone. If empty,
  # the scheduler prefers different zones, and the primaries answer all reads. With volumes, an upgrade cannot change this.
  zones: []

# Your own servers, instead of those above.
existingServers:
  # Such as rediss://a.example.com:6380, without a login.
  urls: []
  username: ""
  # A Secret with their password in the key `redis-password`. If empty, they have none.
  passwordSecret: ""
  # A Secret with the certificate of their private CA in the key `ca.crt`. If empty, the public CAs in the image are trusted.
  caSecret: ""
  # A Secret with the keys `tls.crt` and `tls.key`, if they ask their clients for a certificate.
  certificateSecret: ""

# Further servers, which keep locks (Redlock) and counters safe. They run servers.image.
quorum:
  # You can add it to a running release. Members and followers restart, and sidecars need the new snippet from the notes.
  enabled: false
  # As in config.yaml, without the key quorum. If the longest max_ttl gets shorter, no lock is granted for the former one.
  # max_ttl is the longest lock. A server that has lost its data does not vote for as long.
  locks: [{keys: "lock:*", max_ttl: 2m}]
  # Numbers that the pool already has are refused until you run ringmain quorum adopt.
  counters: [{keys: "counter:*"}]
  # 3 or 5. An upgrade cannot change it.
  count: 3
  # A Secret with `tls.crt`, `tls.key` and `ca.crt`, for the name *.ringmain-quorum.NAMESPACE.svc. Servers pick up a renewed certificate.
  tlsSecret: ""
  # To give a running quorum TLS, take these in turn. prepare: proxies can use it. switch: the servers use it. require: proxies insist on it.
  tlsStep: require
  # The memory limit must be at least twice as much.
  maxmemory: 128mb
  resources:
    requests: {cpu: 100m, memory: 320Mi}
    limits: {cpu: "1", memory: 320Mi}
  # Each server's volume, which stays after `helm uninstall`. An upgrade cannot change these two.
  volume: {size: 2Gi, storageClass: ""}
  nodeSelector: {}
  tolerations: []

# The databases that a cache reroutes, and that can have locks and counters. If empty, they are 0 and 1 with a quorum, but only 0 without
# one, or in a cache on your own servers.
databases: []

# Patterns of the locks, queues and lists of tags that a cache may lose, such as ["*tag:*:entries"]. It refuses all others.
mayForget: []
# The risks that you accept, such as [undeclared_keys]. A change of either list restarts the proxies, and sidecars need the new snippet.
accept: []

# The three proxies that decide which servers are in use. They also serve the clients, unless there are followers.
members:
  # Of the volumes for Raft. If empty, the cluster's default.
  storageClass: ""
  resources:
    requests: {cpu: 100m, memory: 64Mi}
    limits: {cpu: "1", memory: 256Mi}
  # These two also apply to the scaler and the keeper.
  nodeSelector: {}
  tolerations: []

# Proxies that serve the clients instead of the members. Set one of the first two values. When you add the first ones, the Service refuses
# new connections until one is ready.
followers:
  # With servers.zones, each zone gets half, rounded up.
  replicas: 0
  # One on each node, which serves the clients on that node. They use no other, so tolerations must cover all their nodes.
  perNode: false
  # Also for the sidecar in the notes.
  resources:
    requests: {cpu: 100m, memory: 64Mi}
    limits: {cpu: "1", memory: 256Mi}
  nodeSelector: {}
  tolerations: []

# The Pod that adds, removes and updates servers. Its values also apply to the quorum's keeper.
scaler: {}

# In a cache, only for the counters of a quorum.
backup:
  # Adds a volume for backups, a schedule, and a Pod in which you can back up and restore. Members restart, and get a token.
  enabled: false
  # As in a CronJob, or "" for none.
  schedule: "17 2 * * *"
  timeZone: ""
  # The number of scheduled backups that stay.
  keep: 7
  # More arguments of the scheduled `ringmain backup`, such as [--warn-after, 8d] for a weekly one.
  args: []
  # It stays after `helm uninstall`, and never shrinks. So Helm cannot roll back to a smaller size: upgrade to the other values instead.
  volume:
    size: 10Gi
    storageClass: ""
    # A claim of your own instead, such as that of an earlier release.
    existingClaim: ""
  # Of the Pod that restores. If empty, it may use 1.5 * servers.maxmemory + 256Mi, to load the file of one node.
  resources: {}
  nodeSelector: {}
  tolerations: []

# Settings of the pool, as in pools.main of config.yaml, such as {moves: {rate: 2000}}. on_node_down is always reroute for a cache.
# By default, it is wait with setup: durable, and fail for existing servers. An upgrade can only change it between fail and wait.
pool: {}
# Other sections of config.yaml: limits, timeouts, log, slowlog, tracing and loops.
config:
  # Each is a quarter of limits.memory, which is half of the container's memory limit.
  limits: {client_output: 32MiB, node_queue: 32MiB}
  log: {format: json}

monitoring:
  # These two need the Prometheus Operator.
  podMonitor: false
  alerts: false
  # The labels by which your Prometheus selects them, such as {release: prometheus}.
  labels: {}
  # A ConfigMap for Grafana's dashboard sidecar.
  dashboard: false
