listeners:
  - address: 127.0.0.1:1
    tls: {client_ca_file: testdata/secrets/none}
pools: {main: {nodes: [{name: a, address: "h:1"}]}}
