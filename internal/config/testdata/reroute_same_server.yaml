topology: {sole_proxy: true}
pools:
  main:
    on_node_down: reroute
    nodes:
      - {name: a, address: 'localhost:7001'}
      - {name: b, address: '[::1]:7001'}
      - {name: c, address: '127.0.0.1:7001'}
      - {name: d, address: '127.0.0.1:7002'}
      - {name: e, address: '0.0.0.0:7002'}
