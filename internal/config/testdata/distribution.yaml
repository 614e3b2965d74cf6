pools:
  main:
    embedded: 3
    distribution: consistent
