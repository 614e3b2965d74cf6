pools:
  main:
    embedded: 3
    timeouts: {connect: 9ms, request: 11m, slow: 25h}
