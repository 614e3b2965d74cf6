listeners: []
pools: {main: {embedded: 3}}
