pools: {main: {embedded: 1}}
routes:
  - {prefix: "a:", pool: main}
  - {prefix: "a:", pool: main}
  - {pool: main}
