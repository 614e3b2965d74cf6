listeners:
  - address: 127.0.0.1:1
    tls:
      cert_file: testdata/secrets/none
      key_file: testdata/secrets/none
pools: {main: {nodes: [{name: a, address: "h:1"}]}}
