loops: ${RINGMAIN_NOT_SET}
pools: {main: {embedded: 3}}
