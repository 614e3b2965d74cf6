pools: [main]
