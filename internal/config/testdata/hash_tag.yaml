pools:
  main:
    embedded: 3
    hash_tag: "{"
