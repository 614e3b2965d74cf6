pools:
  main: {embedded: 3}
  main: {embedded: 2}
