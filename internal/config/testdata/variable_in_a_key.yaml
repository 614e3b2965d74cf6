pools: {"${RINGMAIN_TEST_SECRET}": {embedded: 3}}
