topology:
  store: zookeeper
  zookeeper:
    servers: ["unix:/run/zookeeper.sock", "10.0.0.1"]
    prefix: apps/ringmain
    auth: {username: "a:b", password: secret}
    tls: {cert_file: client.crt}
pools: {main: {nodes: [{name: a, address: '10.0.0.1:6379'}]}}
