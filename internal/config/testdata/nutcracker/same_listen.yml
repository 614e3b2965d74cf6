a: {listen: "127.0.0.1:1", redis: true, servers: ["h:1:1"]}
b: {listen: "127.0.0.1:1", redis: true, servers: ["h:1:1"]}
