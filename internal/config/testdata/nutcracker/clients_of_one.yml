a: {listen: "127.0.0.1:1", redis: true, timeout: 700000, client_connections: 10, servers: ["h:1:1"]}
b: {listen: "127.0.0.1:2", redis: true, timeout: 10, servers: ["h:1:1"], hash: crc32}
