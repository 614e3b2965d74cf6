admin:
  address: 127.0.0.1
pools: {main: {embedded: 3}}
