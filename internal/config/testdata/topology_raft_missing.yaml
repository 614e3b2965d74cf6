topology: {store: raft}
pools: {main: {nodes: [{name: a, address: '10.0.0.1:6379'}]}}
