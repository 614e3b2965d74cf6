pools:
  main:
    embedded: 1
    reads: replicas
