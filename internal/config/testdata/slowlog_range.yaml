slowlog: {threshold: 2h, entries: 10001}
pools:
  main:
    embedded: 3
