log: {format: logfmt}
pools: {main: {embedded: 3}}
