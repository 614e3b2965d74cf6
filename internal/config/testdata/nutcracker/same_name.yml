c.d: {listen: "127.0.0.1:2", redis: true, servers: ["h:1:1"]}
c-d: {listen: "127.0.0.1:2", redis: true, servers: ["h:1:1"]}
