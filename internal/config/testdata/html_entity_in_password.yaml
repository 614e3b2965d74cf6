pools:
  main:
    nodes: [{name: a, address: "127.0.0.1:1"}]
    auth:
      password: &quot;hunter2&quot;
