loops: many
pools: {main: {embedded: 3}}
