timeouts: {client_stall: 0s}
pools: {main: {embedded: 3}}
