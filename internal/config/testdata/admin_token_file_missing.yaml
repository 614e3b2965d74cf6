admin:
  token_file: /no/such/token
pools: {main: {embedded: 3}}
