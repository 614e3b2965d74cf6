topology: {sole_proxy: true}
pools:
  main:
    on_node_down: reroute
    discovery: sentinel
    sentinel: {addresses: ['10.0.0.1:26379']}
    nodes: [{name: a, master: one}]
