pools:
  main:
    nodes:
      - 127.0.0.1:7001
    auth: {password_env: RINGMAIN_NOT_SET}
