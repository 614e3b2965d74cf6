timeouts: {client_stall: 30}
pools: {main: {embedded: 3}}
