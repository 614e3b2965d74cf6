users:
  - {name: a, password: x, access: read, key_prefix: "__ringmain:a"}
  - {name: b, password: x, access: read, key_prefix: "__ring"}
  - {name: c, password: x, access: read, key_prefix: "a b"}
  - {name: d, password: x, access: read, key_prefix: "{d:"}
  - {name: e, password: x, access: read, key_prefix: "{}e:"}
  - {name: f, password: x, access: read, key_prefix: "<f:"}
  - {name: g, password: x, access: read, key_prefix: "fine{g}:"}
  - {name: h, password: x, access: read, key_prefix: "}fine:"}
pools:
  main: {embedded: 3}
  other: {embedded: 1, hash_tag: "<>"}
routes: [{pool: main}, {prefix: x, pool: other}]
