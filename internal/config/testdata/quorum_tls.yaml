pools: {main: {nodes: ["10.0.0.1:7001"]}}
quorums:
  safe:
    nodes: ["h:1", "h:2", "unix:/run/a.sock"]
    tls: {}
  other:
    embedded: 1
    tls: {}
  third:
    nodes: ["i:1", "i:2", "i:3"]
    tls: {cert_file: a, server_name: "-_.1"}
