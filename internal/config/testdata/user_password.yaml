users:
  - {name: a, access: read}
  - {name: b, access: read, password: hunter2, password_env: X}
  - {name: c, access: read, password_env: RINGMAIN_NOT_SET}
  - {name: d, access: read, password_file: testdata/secrets/none}
pools: {main: {embedded: 3}}
