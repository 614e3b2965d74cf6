pools:
  main:
    embedded: 3
    hash: sha1
