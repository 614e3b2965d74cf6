timeouts: {client_idle: 30}
pools: {main: {embedded: 3}}
