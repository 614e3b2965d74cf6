pools: {main: {embedded: 1}}
routes:
  - {prefix: "a:", pool: sessions}
  - {pool: main}
