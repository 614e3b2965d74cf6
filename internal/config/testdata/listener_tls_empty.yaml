listeners:
  - address: 127.0.0.1:1
    tls: {}
pools: {main: {nodes: [{name: a, address: "h:1"}]}}
