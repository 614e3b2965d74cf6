pools:
  main:
    embedded: 3
    lease: 15s
