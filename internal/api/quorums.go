package api

import (
	"ringmain/internal/consensus/voting"
)

// QuorumStats has the state of a quorum, and the statistics of its locks and counters.
type QuorumStats struct {
	voting.Status
	Locks    LockStats
	Counters CounterStats
}

// LockStats are the statistics of a quorum's locks.
type LockStats struct {
	// These are the results of attempts to acquire a lock. Granted: the client got the lock. Held: another client had the
	// lock. Failed: too few servers have agreed in time.
	Granted, Held, Failed uint64
	// Splits is how often several clients wanted a free lock at the same time, and none of them got a majority.
	Splits             uint64
	Extended, Released uint64
	Waiting            int // clients
}

// CounterStats are the statistics of a quorum's counters, including the fencing numbers of locks. The fields have the
// same meaning as in counter.Stats.
type CounterStats struct {
	Commands, Rounds, Conflicts uint64
	NoQuorum, Uncertain         uint64
	Waiting                     int // commands
	Epochs                      int
	MaxKeys                     int  // the lowest max_keys, or 0 without patterns of counters
	HasNumbers                  bool // the patterns keep counters or fencing numbers on disks
}
