pools:
  main:
    embedded: 3
    timeout: {connect: 1s}
