drain:
  timeout: 30
pools: {main: {embedded: 3}}
