admin:
  address: redis.example:9380
pools: {main: {embedded: 3}}
