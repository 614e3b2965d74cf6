pools: {main: {embedded: 1}}
routes:
  - {pool: main}
  - {prefix: "", pool: main}
