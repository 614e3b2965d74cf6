topology: {sole_proxy: true}
pools:
  cache:
    on_node_down: reroute
    nodes: [{name: a, address: '10.0.0.1:6379'}, {name: b, address: '10.0.0.2:6379'}]
  data:
    database: 1
    nodes:
      - {name: x, address: '10.0.0.2:6379'}
      - {name: y, address: '10.0.0.3:6379', replicas: ['10.0.0.1:6379']}
  more:
    nodes: [{name: x, address: '10.0.0.3:6379'}]
routes:
  - {prefix: 'd:', pool: data}
  - {prefix: 'm:', pool: more}
  - {pool: cache}
