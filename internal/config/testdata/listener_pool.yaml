listeners:
  - {address: 127.0.0.1:6380, pool: sessions}
pools: {main: {embedded: 3}, other: {embedded: 1}}
routes: [{pool: main}, {prefix: a, pool: other}]
