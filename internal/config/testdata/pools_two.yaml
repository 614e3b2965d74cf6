pools:
  main: {embedded: 3}
  other: {embedded: 1}
