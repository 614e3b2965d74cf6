users:
  - {password: x, access: read}
  - {name: "a b", password: x, access: read}
  - {name: same, password: x, access: read}
  - {name: same, password: x, access: read}
pools: {main: {embedded: 3}}
