loops: 1
