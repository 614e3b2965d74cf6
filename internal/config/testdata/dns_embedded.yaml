pools: {main: {embedded: 2, discovery: dns}}
