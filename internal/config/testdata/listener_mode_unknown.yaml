listeners: [{address: "127.0.0.1:6380", mode: cluster}]
pools: {main: {embedded: 3}}
