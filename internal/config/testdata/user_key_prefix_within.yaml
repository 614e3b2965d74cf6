users:
  - {name: a, password: x, access: read, key_prefix: "a:b:"}
  - {name: b, password: x, access: read, key_prefix: "a:"}
  - {name: c, password: x, access: write, key_prefix: "a:"}
  - {name: d, password: x, access: read, key_prefix: "a:c:d:"}
  - {name: e, password: x, access: read, key_prefix: "b:"}
pools: {main: {embedded: 3}}
