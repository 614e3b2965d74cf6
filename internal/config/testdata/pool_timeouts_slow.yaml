pools:
  main:
    embedded: 3
    timeouts: {request: 5s, slow: 4s}
