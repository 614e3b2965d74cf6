pools: {main: {nodes: ["10.0.0.1:7001"]}}
quorums: {safe: {nodes: ["10.0.0.9:1", "10.0.0.9:2", "10.0.0.9:3"]}}
locks:
  - {keys: "a:*", quorum: safe, min_ttl: 9ms, max_ttl: 61m}
  - {keys: "b:*", quorum: safe, min_ttl: 2m}
  - {keys: "c:*", quorum: safe, default_ttl: 50ms}
  - {keys: "d:*", quorum: safe, default_ttl: 61s}
  - {keys: "e:*", quorum: safe, max_hold: 59s}
  - {keys: "f:*", quorum: safe, max_hold: 8761h}
  - {keys: "g:*", quorum: safe, max_ttl: 0s}
