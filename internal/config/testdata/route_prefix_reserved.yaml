pools: {main: {embedded: 1}}
routes:
  - {prefix: "__ringmain:x", pool: main}
  - {pool: main}
