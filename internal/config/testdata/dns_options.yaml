pools:
  main:
    discovery: dns
    dns: {server: 'resolver.example:53', interval: 10ms}
    tls: {}
    nodes: [cache.default.svc:6379]
