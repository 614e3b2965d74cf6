loops: ${}
limits:
  clients: ${1A:-2}
  request: ${A B}
  arguments: ${A:-${B}}
pools: {main: {embedded: 3}}
