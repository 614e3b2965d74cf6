pools:
  main:
    nodes:
      - Redis:7001
      - redis:7001
      - redis:7001
      - {name: x, address: '[::1]:1'}
      - {name: y, address: '[0:0::1]:1'}
