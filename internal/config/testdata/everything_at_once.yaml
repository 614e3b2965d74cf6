loops: -1
bogus: 1
limits: {clients: x, request: 1}
pools:
  main: {hash: md5, hash: md5, nodes: [a]}
