listeners:
  - address: &quot;127.0.0.1:6380&quot;
pools: {main: {nodes: ["127.0.0.1:1"]}}
