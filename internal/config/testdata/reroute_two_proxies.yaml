pools:
  main:
    on_node_down: reroute
    nodes: [{name: a, address: '10.0.0.1:6379'}, {name: b, address: '10.0.0.2:6379'}]
