pools:
  "a b\e": {embedded: 3}
