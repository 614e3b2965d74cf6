---
# x
---
limits: {clients: 5}
pools: {main: {nodes: ["127.0.0.1:1"]}}
