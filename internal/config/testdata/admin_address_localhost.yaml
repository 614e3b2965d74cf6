listeners: [{address: localhost:6380}]
admin:
  address: 127.0.0.1:6380
pools: {main: {embedded: 3}}
