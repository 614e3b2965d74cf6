listeners: [{address: unix:/run/a.sock}, {address: unix:/run/../run/a.sock}]
pools: {main: {embedded: 3}}
