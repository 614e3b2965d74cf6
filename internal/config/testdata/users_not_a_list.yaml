users: {a: {password: hunter2}}
pools: {main: {embedded: 3}}
