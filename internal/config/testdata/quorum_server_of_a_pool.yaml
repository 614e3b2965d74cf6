pools:
  main:
    reads: any
    nodes:
      - 127.0.0.1:7001
      - {name: b, address: "10.0.0.2:7001", replicas: ["10.0.0.2:7002", "unix:/run/r.sock"]}
quorums:
  a:
    nodes: ["[::1]:7001", "10.0.0.2:7002", "unix:/run/./r.sock"]
