limits: {clients: 10,000}
pools: {main: {nodes: ["127.0.0.1:1"]}}
