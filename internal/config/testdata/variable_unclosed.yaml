pools:
  main:
    embedded: 3
    hash: ${HASH
