# What templates/_check.tpl knows about the settings of config.yaml. A test compares its verdicts with Ringmain's.
# A range is [least, most], or [least, most, 0] if 0 is allowed, too. A bound can be another setting, which then has a default.
locks:
  defaults:
    {max_ttl: 1m, min_ttl: 100ms, default_ttl: 0s, max_hold: 0s, drift_factor: 0.01, node_timeout_factor: 0.05, split_retries: 3,
     pad_ttl: true, allow_del: false, fencing: auto, unknown_scripts: reject}
  ranges:
    max_ttl: [10ms, 1h]
    min_ttl: [10ms, max_ttl]
    default_ttl: [min_ttl, max_ttl, 0]
    max_hold: [max_ttl, 8760h, 0]
    drift_factor: [0, 0.1]
    node_timeout_factor: [0.001, 0.25]
    split_retries: [0, 20]
counters:
  defaults: {deadline: 2s, max_batch: 4096, max_keys: 1000000, read: consistent_quorum, repair: auto}
  ranges:
    deadline: [50ms, 1m]
    max_batch: [1, 65536]
    max_keys: [1, 100000000]
pool:
  defaults: {timeouts.request: 1s, timeouts.slow: 30s, health.hold: 1s, health.hold_max: 1m}
  ranges:
    refuge_database: [1, 2147483646]
    timeouts.connect: [10ms, 1m]
    timeouts.request: [1ms, 10m]
    timeouts.slow: [timeouts.request, 24h]
    timeouts.wait: [1ms, 24h]
    timeouts.reroute: [0s, 24h]
    health.interval: [50ms, 10m]
    health.timeout: [10ms, 1m]
    health.fall: [1, 100]
    health.reroute_after: [200ms, 1m, 0]
    health.rise: [1, 100]
    health.hold: [0s, 1h]
    health.hold_max: [health.hold, 24h]
    health.max_down_percent: [0, 100]
    moves.rate: [0, 10000000]
    moves.max_pause: [1ms, 3s]
    moves.max_busy_pause: [1ms, 1m]
    near_cache.memory: [1MiB, 64GiB]
    near_cache.max_ttl: [1s, 24h]
config:
  defaults: {}
  ranges:
    limits.clients: [1, 1000000]
    limits.request: [1KiB, 1GiB]
    limits.arguments: [16, 16777216]
    limits.client_output: [1MiB, 16GiB]
    limits.node_queue: [1MiB, 16GiB]
    limits.memory: [16MiB, 1024GiB, 0]
    timeouts.client_idle: [1s, 8760h, 0]
    timeouts.client_stall: [100ms, 24h]
    timeouts.client_keepalive: [5s, 2h, 0]
    slowlog.threshold: [0s, 1h]
    slowlog.entries: [0, 10000]
    tracing.sample: [0, 1]
