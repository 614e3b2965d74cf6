pools:
  main:
    nodes: [${RINGMAIN_TEST_SECRET}]
