pools: {main: {embedded: 3}}
admin:
  address: 127.0.0.1:6380
