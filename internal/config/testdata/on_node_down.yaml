pools:
  main:
    embedded: 3
    on_node_down: eject
