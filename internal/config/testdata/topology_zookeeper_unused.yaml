topology: {store: etcd, etcd: {endpoints: ["10.0.0.1:2379"]}, zookeeper: {servers: ["10.0.0.1:2181"], prefix: /}}
pools: {main: {nodes: [{name: a, address: '10.0.0.1:6379'}]}}
