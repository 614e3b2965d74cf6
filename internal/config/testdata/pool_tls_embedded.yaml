pools:
  main:
    embedded: 3
    tls: {}
