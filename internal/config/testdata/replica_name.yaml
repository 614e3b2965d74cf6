pools:
  main:
    nodes:
      - {name: a, address: 'h:1', replicas: ['h:2']}
      - {name: a/h:2, address: 'h:3'}
