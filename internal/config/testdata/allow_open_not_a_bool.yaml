listeners: [{address: 127.0.0.1:0, allow_open: yes please}]
pools: {main: {embedded: 3}}
