admin: 127.0.0.1:9380
pools: {main: {embedded: 3}}
