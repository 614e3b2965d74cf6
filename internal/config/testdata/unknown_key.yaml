pools: {main: {embedded: 3}}
slowlogs: {entries: 128}
