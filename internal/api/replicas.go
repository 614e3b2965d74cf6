package api

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"ringmain/internal/state"
	"ringmain/internal/state/advice"
)

// Replication is the state of a node in a pool whose replicas Ringmain sets up.
type Replication struct {
	// Copies counts the primary and the replicas in sync. With fewer than MinCopies, the node refuses writes.
	Copies    int `json:"copies"`
	MinCopies int `json:"min_copies"`
	// Failovers is how often this proxy has seen the node get a new primary, and FailedOverAt when that was last a replica.
	Failovers    uint64    `json:"failovers"`
	FailedOverAt time.Time `json:"failed_over_at,omitzero"`
	// CountsWrites is set if the node has a write counter, which orders its copies after a restart.
	CountsWrites bool `json:"counts_writes"`
	// CannotSave is set if the primary answers writes with MISCONF.
	CannotSave bool `json:"cannot_save,omitempty"`
	// Unsaved is set while the primary has yet to write its latest full copy to disk, or to rewrite its append-only file after a
	// failure. Reason and Condition then say so.
	Unsaved   bool            `json:"unsaved,omitempty"`
	Reason    string          `json:"reason,omitempty"`
	Condition state.Condition `json:"condition,omitzero"`
	// Heir is the address of the replica that is being promoted, or "".
	Heir string `json:"heir,omitempty"`
	// Configured is the address that this proxy's file gives the node, or "". It need not be that of the primary.
	Configured string `json:"configured,omitempty"`
	// OneMachine is the host of all the node's servers, if there are several, and it is not loopback. Otherwise, it is "".
	OneMachine string `json:"one_machine,omitempty"`
	// Zone is that of the primary, or "".
	Zone     string    `json:"zone,omitempty"`
	Replicas []Replica `json:"replicas"`
	Risks    []Risk    `json:"risks,omitempty"`
}

// Risk is something about a server of a node that can cost keys or service in a failover or a restart.
type Risk struct {
	Address string `json:"address"`
	Kind    string `json:"kind"`
	// Aspect says in which respect a server is weaker, such as "version" or "memory".
	Aspect string `json:"aspect,omitempty"`
	// Text has sentences with the cause and the cure. The first lacks its subject, the server.
	Text string `json:"text"`
	// Role is what Text describes for RiskSavedRole. Only the findings of this process get it.
	Role state.SavedRole `json:"-"`
}

// The kinds of a Risk, which are also those of its finding.
const (
	RiskEvictionOff = "eviction_off"
	RiskUnproven    = "unproven_replica"
	RiskSavedRole   = "saved_role"
	RiskWeaker      = "weaker_server"
	RiskAllClients  = "all_clients"
)

// AspectVersion is the Aspect of a server that is older than another, or of another product.
const AspectVersion = "version"

// Replica is a server of a node that is not its primary.
type Replica struct {
	Address string `json:"address"`
	// State is one of ReplicaStates. Reason says why the replica is out or stalls, or what it is busy with, in a clause such as
	// "does not answer".
	State     string          `json:"state"`
	Reason    string          `json:"reason,omitempty"`
	Condition state.Condition `json:"condition,omitzero"`
	Zone      string          `json:"zone,omitempty"`
	// Stalls is set if it is awaited although it has failed, so that the node's commands wait.
	Stalls bool `json:"stalls,omitempty"`
	// Unsaved is as in Replication. The replica can be in sync all the same.
	Unsaved bool `json:"unsaved,omitempty"`
	// AppendOnlyFile says why it needs a rewrite, if it runs and Condition is about something else, or if its node is down.
	AppendOnlyFile state.Condition `json:"append_only_file,omitzero"`
	// LastResort is set if its replica-priority is 0.
	LastResort bool `json:"last_resort,omitempty"`
	// Setbacks is nil if it is in sync, or has not been dropped.
	Setbacks *Setbacks `json:"setbacks,omitempty"`
	// LagBytes is how much of the primary's replication stream it lacked at the latest look, or nil if that is not known.
	LagBytes *int64 `json:"lag_bytes,omitempty"`
	Persistence
}

// Setbacks says how a replica's earlier attempts have ended.
type Setbacks struct {
	// Count is how often it has been dropped in a row. Reason and Condition are those of the latest drop.
	Count     int             `json:"count"`
	Reason    string          `json:"reason"`
	Condition state.Condition `json:"condition,omitzero"`
	// PauseSeconds is the time from that drop to the next attempt, or 0.
	PauseSeconds float64 `json:"pause_seconds,omitempty"`
}

// KeepsFailing reports whether the replica's next attempt is likely to end like the last one.
func (r Replica) KeepsFailing() bool {
	const many = 3
	return r.Setbacks != nil && (r.Setbacks.PauseSeconds > 0 || r.Setbacks.Count >= many)
}

// History returns sentences about the replica's setbacks, or "" if they add nothing to its Reason.
func (r Replica) History() string {
	s := r.Setbacks
	if s == nil || s.Count == 1 && !r.KeepsFailing() {
		return ""
	}
	text := "It has been dropped once."
	if s.Count > 1 {
		text = fmt.Sprintf("It has been dropped %d times in a row.", s.Count)
	}
	if s.Condition.Code != r.Condition.Code {
		text += " Last cause: it " + s.Reason + "."
	}
	if r.State == ReplicaOut && s.PauseSeconds > 0 {
		text += fmt.Sprintf(" The pause between attempts is now %.0f s.", s.PauseSeconds)
	}
	return text
}

// The states of a Replica.
const (
	ReplicaOut     = "out"
	ReplicaJoining = "joining"
	ReplicaAwaited = "awaited"
	ReplicaInSync  = "in_sync"
)

// ReplicaStates returns the states of a Replica, in the order in which it goes through them.
func ReplicaStates() []string {
	return []string{ReplicaOut, ReplicaJoining, ReplicaAwaited, ReplicaInSync}
}

// IsStalled reports whether the node's commands wait for a replica that has failed.
func (r *Replication) IsStalled() bool {
	return slices.ContainsFunc(r.Replicas, func(replica Replica) bool { return replica.Stalls })
}

// UnsavedServer is a server whose data a restart may not bring back. Reason is the clause for its Condition.
type UnsavedServer struct {
	Address, Reason string
	Condition       state.Condition
}

// Unsaved returns those servers of a node in use, the primary first.
func (s ServerState) Unsaved() (list []UnsavedServer) {
	r := cmp.Or(s.Replication, &Replication{})
	if s.State != "up" {
		return nil
	}
	if c := s.AppendOnlyFile; !c.IsZero() {
		list = append(list, UnsavedServer{s.Address, advice.Clause(advice.Subject{}, c), c})
	}
	if r.Unsaved {
		list = append(list, UnsavedServer{s.Address, r.Reason, r.Condition})
	}
	for _, replica := range r.Replicas {
		if replica.Unsaved {
			list = append(list, UnsavedServer{replica.Address, replica.Reason, replica.Condition})
		} else if c := replica.AppendOnlyFile; !c.IsZero() {
			list = append(list, UnsavedServer{replica.Address, advice.Clause(advice.Subject{}, c), c})
		}
	}
	return list
}

// ProgressOfCopies returns a text that changes whenever a server gets further with a load, a full copy or its first file. It is "" if none
// is under way. One that keeps failing does not count.
func ProgressOfCopies(pools []PoolState) string {
	var text strings.Builder
	for _, p := range pools {
		for _, s := range p.Servers {
			text.WriteString(s.Condition.Progress + s.AppendOnlyFile.Progress)
			if s.Replication == nil {
				continue
			}
			text.WriteString(s.Replication.Condition.Progress)
			for _, r := range s.Replication.Replicas {
				if !r.KeepsFailing() && !r.SaveFailed {
					text.WriteString(r.Condition.Progress)
				}
			}
		}
	}
	return text.String()
}

// Shortage returns a clause about a node that has too few copies, or "". r can be nil.
func (r *Replication) Shortage() string {
	switch {
	case r == nil:
		return ""
	case r.IsStalled():
		return "keeps commands waiting for a replica that has failed"
	case r.Copies < r.MinCopies:
		return fmt.Sprintf("refuses writes: it has %d of the %d copies that min_copies requires", r.Copies, r.MinCopies)
	case r.Copies == 1:
		return "has only one copy of its data"
	}
	return ""
}

// Failover is an operator's request for another primary. The fields are those of state.Failover.
type Failover struct {
	From, To string
	Force    bool
}

// FailedOver is the result of a Failover. Former and Primary are the same address if there was nothing to do.
type FailedOver struct {
	Done    bool   `json:"done"`
	Former  string `json:"former"`
	Primary string `json:"primary"`
	Costs   []Cost `json:"costs,omitempty"`
}

// Rebuilt is the result of a rebuild, or its preview unless Done is set.
type Rebuilt struct {
	Done    bool   `json:"done"`
	Replica string `json:"replica"`
	Primary string `json:"primary"`
	// Keys is how many keys of clients the replica had before, or nil if it did not answer.
	Keys *int64 `json:"keys,omitempty"`
	// Copies is how many the node had before, and CopiesMeanwhile how many it has until the replica is in sync.
	Copies          int `json:"copies"`
	CopiesMeanwhile int `json:"copies_meanwhile"`
	MinCopies       int `json:"min_copies"`
}
