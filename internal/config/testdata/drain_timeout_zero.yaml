drain: {timeout: 0s}
pools: {main: {embedded: 3}}
