topology: {sole_proxy: true}
pools:
  main:
    on_node_down: reroute
    reads: any
    nodes:
      - {name: a, address: '10.0.0.1:6379'}
      - {name: b, address: '10.0.0.2:6379', replicas: ['10.0.0.3:6379']}
