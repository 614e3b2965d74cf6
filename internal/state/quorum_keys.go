package state

// QuorumIdentityKey is in database 0 of each server that votes in a quorum.
const QuorumIdentityKey = "__ringmain:quorum"

// QuorumKeys are the strings by which a pool recognises a quorum's server, also one that is being initialised or repaired. Package voting
// writes them.
var QuorumKeys = []string{QuorumIdentityKey, "__ringmain:init", "__ringmain:mending"}
