pools: {main: {nodes: ["10.0.0.1:7001"]}}
quorums:
  safe:
    nodes: ["h:1", "h:2", "h:3", "h:4"]
  two:
    embedded: 2
  seven:
    nodes: ["i:1", "i:2", "i:3", "i:4", "i:5", "i:6", "i:7"]
