topology:
  store: raft
  raft:
    address: 10.0.0.4:7390
    members: ["10.0.0.1:7390", "10.0.0.1:7390", "unix:/run/x", "10.0.0.2"]
    listen: unix:/run/y
    tls: {ca_file: ca.crt}
pools: {main: {nodes: [{name: a, address: '10.0.0.1:6379'}]}}
