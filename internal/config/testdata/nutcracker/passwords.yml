# Both ask their clients, each for its own password; the third asks for none.
a: {listen: "0.0.0.0:1", redis: true, timeout: 10, redis_auth: hunter2, servers: ["h:1:1", "h:1:1 twice"]}
b: {listen: "0.0.0.0:2", redis: "true", timeout: 10, redis_auth: "hunter22", servers: ["h:2:1"]}
c: {listen: "0.0.0.0:3", redis: true, timeout: 10, slow_log: 5, servers: ["h:3:1 größe"]}
