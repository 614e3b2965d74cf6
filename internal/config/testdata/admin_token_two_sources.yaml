admin:
  token_env: RINGMAIN_TEST_SECRET
  token_file: testdata/secrets/password
pools: {main: {embedded: 3}}
