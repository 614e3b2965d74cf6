pools:
  main:
    nodes:
      - {name: a, address: 'h:1', replicas: [h, 'h:0', 'unix:h']}
