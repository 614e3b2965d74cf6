a: {listen: "127.0.0.1:1", redis: true, timeout: 10, client_connections: 10, redis_db: 3, servers: ["h:1:100000 x", "h:2:1 y"]}
b: {listen: "::1:2", redis: true, timeout: 10, client_connections: 20, servers: ["h:1:1"]}
