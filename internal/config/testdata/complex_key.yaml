pools: {main: {embedded: 3}}
? [a, b]
: 1
