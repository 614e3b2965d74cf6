admin:
  token_file: testdata/secrets/blank
pools: {main: {embedded: 3}}
