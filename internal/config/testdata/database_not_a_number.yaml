pools:
  main:
    embedded: 3
    database: db1
