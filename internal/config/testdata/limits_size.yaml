limits:
  request: 64MB
  client_output: -1
  node_queue: 9999999999GiB
  memory: 1.5GiB
pools: {main: {embedded: 3}}
