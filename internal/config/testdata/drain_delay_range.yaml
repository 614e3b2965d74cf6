drain: {delay: 11m}
pools: {main: {embedded: 3}}
