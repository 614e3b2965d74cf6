pools:
  main:
    embedded: 3
    preconnect: "1"
