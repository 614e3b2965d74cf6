topology: {store: etcd, etcd: {endpoints: ['10.0.0.1:2379']}, raft: {data: x}}
pools: {main: {nodes: [{name: a, address: '10.0.0.1:6379'}]}}
