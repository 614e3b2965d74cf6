admin:
  address: 10.1.2.3:9380
pools: {main: {embedded: 3}}
