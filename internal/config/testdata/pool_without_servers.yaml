pools:
  main:
