loops: 65
pools: {main: {embedded: 3}}
