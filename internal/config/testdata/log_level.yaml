log: {level: warning}
pools: {main: {embedded: 3}}
