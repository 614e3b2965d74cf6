limits:
  clients: 0
  request: 1023
  arguments: 15
  client_output: 1023KiB
  node_queue: 17GiB
  memory: 15MiB
pools: {main: {embedded: 3}}
