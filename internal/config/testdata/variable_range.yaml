loops: ${RINGMAIN_NOT_SET:-65}
pools: {main: {embedded: 3}}
