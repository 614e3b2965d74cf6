drain:
  timeout: 25h
pools: {main: {embedded: 3}}
