pools: {main: {embedded: 1}}
routes:
  - {prefxi: "a:", pool: main}
  - {pool: main}
