pools: {main: {nodes: ["10.0.0.1:7001"]}}
quorums:
  safe:
    nodes: ["h:1", "h:2", "h:3"]
    auth: {username: x}
  other:
    embedded: 1
    auth: {password: hunter2}
  third:
    nodes: ["i:1", "i:2", "i:3"]
    auth: {password_env: RINGMAIN_TEST_NOT_THERE}
