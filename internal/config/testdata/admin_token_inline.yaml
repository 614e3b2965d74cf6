admin:
  token: hunter3
pools: {main: {embedded: 3}}
