pools:
  main:
    embedded: 3
    auth:
      password: hunter2
     username: x
