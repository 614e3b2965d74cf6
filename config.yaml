# Ringmain with embedded servers, to try it out. They lose their data when it stops.
# For your own servers, replace this file with the output of one of these:
#
#   ringmain generate config sidecar        a cache that reroutes, with Redlock and safe counters
#   ringmain generate config cache          forgets rather than fails
#   ringmain generate config durable        replicas, failover and moves, for sessions and queues
#   ringmain generate config pass-through   a hosted server, Sentinel or a Redis Cluster
#   ringmain generate config full           all settings, with their defaults

listeners:
  - address: 127.0.0.1:6380   # for clients
admin:
  address: 127.0.0.1:9380     # for the dashboard, metrics and commands such as `ringmain reload`

pools:
  main:
    embedded: 3

quorums:
  trial: {embedded: 3}        # a majority decides on the keys below, but only for this one proxy
locks:
  - {keys: "lock:*", quorum: trial}
  - {keys: "redlock:*", quorum: trial}
counters:
  - {keys: "counter:*", quorum: trial}
  - {keys: "serial:*", quorum: trial}
