admin:
  address: :9380
pools: {main: {embedded: 3}}
