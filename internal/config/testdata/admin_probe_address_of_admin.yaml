admin:
  probe_address: 0.0.0.0:9380
pools: {main: {embedded: 3}}
