pools: {main: {embedded: 1}}
routes: {main: ""}
