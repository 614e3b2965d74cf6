listeners: [{address: 127.0.0.1:6380}, {address: '[::ffff:127.0.0.1]:6380'}]
pools: {main: {embedded: 3}}
