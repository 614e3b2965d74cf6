listeners: ${RINGMAIN_NOT_SET:-[]}
pools: ${RINGMAIN_NOT_SET:-main}
