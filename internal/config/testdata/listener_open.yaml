listeners:
  - {address: 0.0.0.0:6380}
  - {address: ':6381'}
  - {address: '[::]:6382'}
  - {address: 192.0.2.1:6383, allow_open: false}
pools: {main: {embedded: 3}}
