topology:
  store: follow           # serves clients, and leaves the decisions to the Raft members

