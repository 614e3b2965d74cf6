package state

// What a move waits for before it switches, or deletes keys on their former servers. Node is the node that has got them. Before the
// switch, Address is set if the wait is for the disk of a replica.
const (
	SecuringFails     Code = "securing_fails" // Detail is the error
	AwaitsAnswer      Code = "awaits_answer"  // likewise, in a Redis Cluster
	AwaitsReturn      Code = "awaits_return"
	AwaitsLoading     Code = "awaits_loading"
	AwaitsReplicas    Code = "awaits_replicas"
	AwaitsLostReplica Code = "awaits_lost_replica" // at Address
	AwaitsFullCopy    Code = "awaits_full_copy"    // on the replica at Address, which has a Gap
	AwaitsAOF         Code = "awaits_aof"
	AOFUnwritable     Code = "aof_unwritable"
	AwaitsSnapshot    Code = "awaits_snapshot"
	AwaitsOwnSnapshot Code = "awaits_own_snapshot" // because it refuses BGSAVE
	SnapshotFails     Code = "snapshot_fails"      // Detail says how
	AwaitsSentinels   Code = "awaits_sentinels"
	AwaitsPromotable  Code = "awaits_promotable" // a replica that Sentinel could promote is not connected
	AwaitsFailover    Code = "awaits_failover"
)

// What else a move waits for.
const (
	AwaitsCluster   Code = "awaits_cluster"
	AwaitsOutsiders Code = "awaits_outsiders" // Detail names them
	AwaitsClients   Code = "awaits_clients"   // of a server that leaves with its data; Detail names them
)
