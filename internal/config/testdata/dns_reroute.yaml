topology: {sole_proxy: true}
pools:
  main:
    discovery: dns
    on_node_down: reroute
    nodes: [cache.default.svc:6379]
