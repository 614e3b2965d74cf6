timeouts: {client_idle: 10ms}
pools: {main: {embedded: 3}}
