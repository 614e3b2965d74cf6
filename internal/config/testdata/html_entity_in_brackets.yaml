pools:
  main:
    nodes: [&quot;127.0.0.1:1&quot;]
