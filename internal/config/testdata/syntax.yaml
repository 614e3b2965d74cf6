pools: {main: {embedded: 3}
