loops: *hunter2
limits: {clients: &hunter2 2}
