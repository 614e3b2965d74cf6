listeners:
  - address: 0.0.0.0:1
    tls:
      cert_file: testdata/secrets/none
      key_file: testdata/secrets/none
pools: {main: {nodes: [{name: a, address: "h:1"}]}}
