loops: 1
loops: 2
pools: {main: {embedded: 3}}
