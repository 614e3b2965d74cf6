pools:
  main:
    nodes:
      - {name: a, address: 'h:1', replicas: ['h:2', 'H:2', 'h:1']}
      - {name: b, address: 'h:3', replicas: ['h:2', 'h:3']}
