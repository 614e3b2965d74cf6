listeners:
  - address: unix:/run/x
    tls: {cert_file: testdata/secrets/none, key_file: testdata/secrets/none}
pools: {main: {nodes: [{name: a, address: "h:1"}]}}
