topology: {store: zookeeper, sole_proxy: true, zookeeper: {auth: {password: secret}}}
pools: {main: {nodes: [{name: a, address: '10.0.0.1:6379'}]}}
