pools:
  main:
    discovery: cluster
    nodes: [{name: a, address: "h:1"}, {address: "h:2", weight: 2}, "unix:/x"]
  second: {discovery: cluster, nodes: ["h:3"], database: 1}
  third: {discovery: cluster, nodes: ["h:4"], hash: md5}
  fourth: {discovery: cluster, nodes: ["h:5"], on_node_down: reroute}
  fifth: {discovery: cluster, nodes: ["h:6"], reads: any}
topology: {sole_proxy: true}
routes: [{pool: main}, {prefix: a, pool: second}, {prefix: b, pool: third}, {prefix: c, pool: fourth}, {prefix: d, pool: fifth}]
