pools:
  main:
    nodes:
      - {name: a, address: 'h:1', replicas: ['unix:/b']}
    tls: {}
