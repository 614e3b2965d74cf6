timeouts: {client_keepalive: 1s}
pools: {main: {embedded: 3}}
