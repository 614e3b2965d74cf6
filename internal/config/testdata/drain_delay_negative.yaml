drain: {delay: -1s}
pools: {main: {embedded: 3}}
