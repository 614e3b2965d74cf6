pools:
  main:
    nodes: [{name: a, address: '10.0.0.1:6379'}]
    on_node_return: flush
    refuge_database: 14
