pools:
  main: {embedded: 1}
  sessions: {embedded: 1}
routes:
  - {pool: main}
