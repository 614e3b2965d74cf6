listeners: [{address: "[::1]:6380"}]
admin:
  probe_address: :6380
pools: {main: {embedded: 3}}
