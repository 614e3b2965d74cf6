topology: {sole_proxy: true}
pools:
  main:
    on_node_down: reroute
    embedded: 3
