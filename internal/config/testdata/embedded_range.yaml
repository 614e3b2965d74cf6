pools:
  main:
    embedded: 17
