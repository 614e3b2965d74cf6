admin:
  token_env: RINGMAIN_TEST_NONE
pools: {main: {embedded: 3}}
