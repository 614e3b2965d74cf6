listeners:
  - {address: ":1", allow_open: true}
  - {address: "127.0.0.1:1"}
  - {address: "0.0.0.0:2", allow_open: true}
  - {address: "localhost:2"}
  - {address: "[::1]:3"}
  - {address: "[::]:3", allow_open: true}
  - {address: "[::1]:2"}
  - {address: "[::]:4", allow_open: true}
  - {address: "0.0.0.0:4", allow_open: true}
pools: {main: {embedded: 3}}
