pools: {main: {embedded: 2, discovery: sentinel, sentinel: {addresses: ['10.0.0.1:26379']}}}
