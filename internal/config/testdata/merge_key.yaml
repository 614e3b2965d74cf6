x-limits: &limits
  clients: 0
limits:
  <<: *limits
  <<: *limits
timeouts:
  <<: 3
pools:
  main: &main
    embedded: 99
  other:
    <<: *main
    reads: nobody
