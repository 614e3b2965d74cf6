package state

import "time"

// A *stray* is a misplaced key in a durable pool that is no proven leftover. It may be the only copy, so the pool keeps it and hides it.
// The sweep counts strays, and no key moves until an operator has dealt with them.

// Holdings is what operators and other proxies must know about the data on a server.
type Holdings struct {
	// Strays is the number of its strays. Unsearched is set until they are counted again.
	Strays     int  `json:"strays,omitempty"`
	Unsearched bool `json:"unsearched,omitempty"`
	// EmptiedAt is the Unix time at which it has come back without its keys, or 0.
	EmptiedAt int64 `json:"emptied_at,omitempty"`
	// RestartedAt is the Unix time at which it has come back with what an earlier process had saved, or 0.
	RestartedAt int64 `json:"restarted_at,omitempty"`
	// Foreign is set if it belongs to another pool, so that nothing may be written there.
	Foreign bool `json:"foreign,omitempty"`
	// KeepsData is set if it keeps its keys when it leaves the pool.
	KeepsData bool `json:"keeps_data,omitempty"`
}

// MayHaveStrays reports whether commands on all keys must expect some.
func (h Holdings) MayHaveStrays() bool { return h.Strays > 0 || h.Unsearched }

// Status says how a server is used.
type Status struct {
	// InUse is set if the server itself serves its keys, and Rerouted if other servers serve them.
	// If neither is set, commands on these keys fail.
	InUse, Rerouted bool
	Since           time.Time
	// Condition explains the status. Reason is its clause from package advice, such as "does not answer".
	Condition Condition
	Reason    string
	Holdings
	// Replication is nil unless the node has replicas, or has had some.
	Replication *Replication
}

// Vacated returns the status that operators see if other servers have all keys of the server. The caller must set Reason.
func (s Status) Vacated(drained bool) Status {
	switch {
	case drained:
		s.Condition = Condition{Code: Drained, Unadopted: s.Condition.Unadopted}
	case s.InUse:
		s.Condition = Condition{Code: Refilling}
	}
	s.InUse, s.Rerouted = false, true
	return s
}

// Vacated says which databases of a server lose keys in a change: only the refuge if Refuge is set, and otherwise all
// databases except the refuge.
type Vacated struct {
	Server int
	Refuge bool
}

// Use says how event loops use a server. If Down is not empty, they do not use the server, and Down
// is the reason. Otherwise, they use it only while its process has the run id RunID. Drained,
// Leftovers and Recorded have the same meaning as in Planned.
type Use struct {
	Listed
	Down, RunID                  string
	Drained, Leftovers, Recorded bool
	// Pending is as in Planned.
	Pending bool
	// Condition is what Down describes.
	Condition Condition
	Holdings
	// Replication is as in Status.
	Replication *Replication
}

// Missed says what clients have done with a server's keys while it was out. Keys has the names of those that they have read or
// written on other servers, see dbkey.Name. Incomplete is set if there were too many to record. Flushed is set if a client has
// flushed the pool, Undeclared if a script may have used further keys, and Searched if a client has searched by a pattern.
type Missed struct {
	Keys                                      []string
	Incomplete, Flushed, Undeclared, Searched bool
}
