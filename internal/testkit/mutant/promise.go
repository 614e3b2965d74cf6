package mutant

// Promise is what users lose if a mutant's rule is broken. Only such rules get mutants, because each quote hinders changes to the source.
type Promise string

// The rows of the table "Promises" in ARCHITECTURE.md.
const (
	Order                Promise = "Order"
	OwnReplies           Promise = "Own replies"
	NoLateWrites         Promise = "No late writes"
	ClientsThatLeave     Promise = "Clients that leave"
	AtMostOnce           Promise = "At most once"
	NoStaleReads         Promise = "No stale reads"
	MovesLoseNothing     Promise = "Moves lose nothing"
	OnlyCopyStays        Promise = "The only copy stays"
	PoolHeals            Promise = "A pool waits for a person only to keep a write"
	FailoverLosesNothing Promise = "Failover loses nothing"
	SlowStaysSlow        Promise = "What is slow stays slow"
	Locks                Promise = "Locks"
	Counters             Promise = "Counters"
	Limits               Promise = "Limits"
	Isolation            Promise = "Isolation"
)

// StoredData is the promise of docs/releases.md.
const StoredData Promise = "Stored data opens whole"
