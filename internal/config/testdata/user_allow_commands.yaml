listeners: [{address: 127.0.0.1:6380, accept_users: true}]
users:
  - {name: a, password: hunter2, access: write, allow_commands: [KEYS, client list, config|get, script]}
  - {name: b, password: hunter2, access: write, allow_commands: [flushbd, shutdown, flushdb async]}
pools: {main: {embedded: 3}}
