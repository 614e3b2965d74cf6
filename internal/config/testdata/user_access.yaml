users:
  - {name: a, password: hunter2}
  - {name: b, password: hunter2, access: everything}
pools: {main: {embedded: 3}}
