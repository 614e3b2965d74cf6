admin:
  address: unix:/run/ringmain-admin.sock
pools: {main: {embedded: 3}}
