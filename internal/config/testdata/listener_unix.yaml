listeners:
  - {address: unix:}
  - {address: unix:ringmain.sock}
  - {address: unix:/run/}
  - {address: unix:/xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx}
  - {address: "unix:/run/a\0b"}
  - {address: unix:@abstract}
  - {address: "unix:/xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx"}
pools: {main: {embedded: 3}}
