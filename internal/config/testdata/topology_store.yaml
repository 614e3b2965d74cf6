topology: {store: consul, sole_proxy: perhaps}
pools: {main: {nodes: [{name: a, address: '10.0.0.1:6379'}]}}
