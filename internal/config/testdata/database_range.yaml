pools:
  main:
    embedded: 3
    database: -1
