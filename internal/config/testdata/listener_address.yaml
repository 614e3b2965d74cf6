listeners:
  - {address: 6380}
  - {address: 127.0.0.1:99999}
  - {address: unix:run/ringmain.sock}
  - {address: example.org:6380}
  - {}
pools: {main: {embedded: 3}}
