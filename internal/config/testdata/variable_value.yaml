loops: ${RINGMAIN_TEST_SECRET}
limits: {request: "${RINGMAIN_TEST_SECRET}", clients: "${RINGMAIN_TEST_SECRET}"}
pools:
  main:
    hash: ${RINGMAIN_TEST_SECRET}
    preconnect: x${RINGMAIN_TEST_SECRET}
    timeouts: {slow: "${RINGMAIN_TEST_SECRET}"}
    nodes:
      - ${RINGMAIN_TEST_SECRET}
      - {name: "${RINGMAIN_TEST_SECRET}", address: "redis://:${RINGMAIN_TEST_SECRET}@host:6379"}
      - {name: "${RINGMAIN_TEST_SECRET}", address: "unix:${RINGMAIN_TEST_SECRET}"}
    auth: {password_file: "${RINGMAIN_TEST_SECRET}"}
routes:
  - pool: ${RINGMAIN_TEST_SECRET}
