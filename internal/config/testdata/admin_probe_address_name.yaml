admin:
  probe_address: pod:9381
pools: {main: {embedded: 3}}
