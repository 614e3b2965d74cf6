package state

import (
	"slices"
	"time"

	"ringmain/internal/state/traits"
)

// HasAllWritesOf reports whether the primary is known to have all writes that the process with a run id has acknowledged.
func (r *Replication) HasAllWritesOf(runID string) bool {
	return runID == r.Primary || runID != "" && runID == r.Former
}

// AnswersReads reports whether proxies may read from the replica, if the node is Readable.
func (r Replica) AnswersReads() bool {
	return r.State == ReplicaInSync && !r.Audit.MaySkip && r.Audit.Gap == NoGap
}

// OnlyCopyWithGap returns a replica with a gap if no other one is in sync. r may be nil.
func (r *Replication) OnlyCopyWithGap() (entry Replica, found bool) {
	whole := r.ReplicasThat(func(entry Replica) bool { return entry.State == ReplicaInSync && entry.Audit.Gap == NoGap })
	marked := r.ReplicasThat(func(entry Replica) bool { return entry.Audit.Gap != NoGap })
	if len(whole) > 0 || len(marked) == 0 {
		return Replica{}, false
	}
	return marked[0], true
}

// IsLaterThan compares two records of one node. A nil record is neither earlier nor later.
func (r *Replication) IsLaterThan(other *Replication) bool {
	if r == nil || other == nil {
		return false
	}
	return r.Term > other.Term || r.Term == other.Term && r.Serial > other.Serial
}

// MaxReplicas limits the replicas in a record.
const MaxReplicas = 32

// Replica returns the entry for an address. Its State is "" if there is none.
func (r *Replication) Replica(address string) Replica {
	k := slices.IndexFunc(r.Replicas, func(entry Replica) bool { return entry.Address == address })
	if k < 0 {
		return Replica{}
	}
	return r.Replicas[k]
}

// Set replaces the entry with the same address.
func (r *Replication) Set(entry Replica) {
	for k := range r.Replicas {
		if r.Replicas[k].Address == entry.Address {
			r.Replicas[k] = entry.Bounded()
		}
	}
}

// Bounded returns the entry as a record stores it: its texts can quote a server, so they are cut.
func (r Replica) Bounded() Replica {
	r.Condition, r.Reason = r.Condition.Bounded(), bounded(r.Reason)
	r.Setbacks.Last, r.Unconnected = r.Setbacks.Last.Bounded(), r.Unconnected.Bounded()
	return r
}

// decodeConditions completes a record that has just been parsed. r may be nil.
func (r *Replication) decodeConditions() {
	if r == nil {
		return
	}
	for k, entry := range r.Replicas {
		r.Replicas[k].Condition = entry.Condition.Decoded(entry.Reason)
	}
}

func (r *Replication) HasUnconfirmed() bool {
	return slices.ContainsFunc(r.Replicas, func(entry Replica) bool { return entry.Unconfirmed })
}

// Replication is the record of a node that has replicas, or has had some. Plans and markers have it. It must not change once it is
// passed on, and a nil *Replication stands for a node that has only ever had one server. These rules hold:
//
//  1. A replica in sync has every acknowledged write, unless its Audit shows a gap.
//  2. Only a replica in sync is promoted, and its Audit is checked after the promotion.
//  3. While a proxy may use a plan, each server that can be promoted or read is the primary or awaited in this plan.
//  4. Once a new primary serves, no earlier one can acknowledge anything.
type Replication struct {
	// Term grows with each new primary, and Serial with each change of the record.
	Term   uint64 `json:"term"`
	Serial uint64 `json:"serial"`
	// Primary is the run id of the primary. ReplID is the id of its replication stream, or "" until a replica is in sync.
	Primary string `json:"primary"`
	ReplID  string `json:"history,omitempty"`
	// Former is the run id of the earlier primary whose acknowledged writes this one has all, or "". FormerReplID is its ReplID.
	Former       string `json:"former,omitempty"`
	FormerReplID string `json:"former_history,omitempty"`
	// Candidate is the address of the replica that is being promoted, or "".
	Candidate string `json:"heir,omitempty"`
	// Held is set while the node's commands wait for a planned failover, even in a pool that does not wait.
	Held bool `json:"held,omitempty"`
	// MinCopies is the number of servers that must have a write before it is acknowledged.
	MinCopies int `json:"min_copies,omitempty"`
	// Readable is set if replicas in sync may answer reads.
	Readable bool `json:"readable,omitempty"`
	// Guarded is set once no proxy can acknowledge a command on this node without looking at its permit, see Nodes.Guard.
	Guarded bool `json:"guarded,omitempty"`
	// Counting says how the node uses its write counter.
	Counting Counting `json:"counting,omitempty"`
	// Replicas has an element for each server of the node but the primary, in the order of their addresses.
	Replicas []Replica `json:"replicas,omitempty"`
	// Memory is the primary's, for the time when it no longer answers.
	Memory traits.Memory `json:"memory,omitzero"`
	// BusyAfter is how long a script keeps the primary silent before it answers BUSY, or 0 if that is not known.
	BusyAfter time.Duration `json:"busy_after,omitempty"`
	// Setups has an element for some of the node's servers, in any role.
	Setups []Setup `json:"setups,omitempty"`
	// Settings has the names of those that clients have changed on the primary, because SCRIPT FLUSH deletes their notes.
	Settings []string `json:"settings,omitempty"`
	// History is nil if there is nothing to tell yet, or if 0.5.0 has written the record. Past covers that case.
	History *History `json:"past,omitempty"`
}

// Replica is a server of a node that is not its primary.
type Replica struct {
	Address string       `json:"address"`
	State   ReplicaState `json:"state"`
	// RunID is that of the process which the state is about. It is "" if the replica is out.
	RunID string `json:"run_id,omitempty"`
	// Condition says why it is out. Reason is its clause from package advice, which is all that a record of 0.4.0 has.
	Condition Condition `json:"condition,omitzero"`
	Reason    string    `json:"reason,omitempty"`
	// Unconnected has the code CannotConnect while it is joining, and fails to reach the primary. Condition is zero in that state.
	Unconnected Condition `json:"unconnected,omitzero"`
	// Diverged is set if it is out, and may have writes that the primary has lost in a restart. It only decides about data that is older
	// than the History.
	Diverged bool `json:"kept,omitempty"`
	// Fork is the progress with which the primary has gone on then, or zero. If the replica turns out to be within it, it has no such writes.
	Fork Progress `json:"fork,omitzero"`
	// New is set if it has not been attached since it was listed. No election has compared its data with the primary's then.
	New bool `json:"new,omitempty"`
	// Unconfirmed is set if the record is from a marker, and the replica has not shown yet that it has not been promoted since. It is
	// then neither dropped nor counted as having every write. Reason can say what it waits for.
	Unconfirmed bool     `json:"unconfirmed,omitempty"`
	Audit       Audit    `json:"audit,omitzero"`
	Setbacks    Setbacks `json:"setbacks,omitzero"`
}

// Setbacks tells operators about a replica that is not in sync how its earlier attempts have ended.
type Setbacks struct {
	// Count is how often it has been dropped in a row, without staying in sync for long.
	Count int `json:"count"`
	// Last is the reason for the latest drop.
	Last Condition `json:"last"`
	// Pause is the time from that drop to the next attempt, or 0.
	Pause time.Duration `json:"pause,omitempty"`
}

// ReplicaState says how far a replica is trusted.
type ReplicaState string

// A replica goes through the states in this order. It can fall back from any to ReplicaOut.
const (
	ReplicaOut     ReplicaState = "out"
	ReplicaJoining ReplicaState = "joining" // it gets its copy, and no command waits for it
	ReplicaAwaited ReplicaState = "awaited" // replies wait for it, but it may lack earlier writes
	ReplicaInSync  ReplicaState = "in_sync" // it is awaited, and has every acknowledged write
)

// IsAwaited reports whether replies wait for the replica.
func (r Replica) IsAwaited() bool { return r.State == ReplicaAwaited || r.State == ReplicaInSync }

// Awaited returns the replicas that must have executed a command before its client gets the reply.
func (r *Replication) Awaited() []Replica { return r.ReplicasThat(Replica.IsAwaited) }

// InSync returns the replicas that have every acknowledged write.
func (r *Replication) InSync() []Replica {
	return r.ReplicasThat(func(replica Replica) bool { return replica.State == ReplicaInSync })
}

func (r *Replication) ReplicasThat(are func(Replica) bool) (list []Replica) {
	if r == nil {
		return nil
	}
	for _, replica := range r.Replicas {
		if are(replica) {
			list = append(list, replica)
		}
	}
	return list
}

// RefusesWrites reports whether the node has fewer copies than MinCopies.
func (r *Replication) RefusesWrites() bool { return r != nil && 1+len(r.InSync()) < r.MinCopies }

// Clone returns a copy that may be changed.
func (r *Replication) Clone() *Replication {
	copied := *r
	copied.Replicas = slices.Clone(r.Replicas)
	copied.Setups = slices.Clone(r.Setups)
	copied.Settings = slices.Clone(r.Settings)
	return &copied
}

// Failover is an operator's request for another primary. Its zero value asks for any replica in sync.
type Failover struct {
	// From is the address of the server that must no longer be the primary, or "". If it is not the primary, nothing changes.
	From string `json:"from,omitempty"`
	// To is the address of the server that must become the primary, or "".
	To string `json:"to,omitempty"`
	// Force makes the server To the primary although it may lack acknowledged writes. The others then get a copy of its data.
	Force bool `json:"force,omitempty"`
}
