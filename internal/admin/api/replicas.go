package api

import (
	"fmt"
	"time"

	"ringmain/internal/pools/state"
)

// Replication is the state of a node in a pool whose replicas Ringmain sets up.
type Replication struct {
	// Copies counts the primary and the replicas in sync. With fewer than MinCopies, the node refuses writes.
	Copies    int `json:"copies"`
	MinCopies int `json:"min_copies"`
	// Failovers is how often this proxy has seen the node get a new primary, and FailedOverAt when that was last a replica.
	Failovers    uint64    `json:"failovers"`
	FailedOverAt time.Time `json:"failed_over_at,omitzero"`
	// Heir is the address of the replica that is being promoted, or "".
	Heir string `json:"heir,omitempty"`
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
}

// The kinds of a Risk, which are also those of its finding.
const (
	RiskEvictionOff = "eviction_off"
	RiskUnproven    = "unproven_replica"
	RiskSavedRole   = "saved_role"
	RiskWeaker      = "weaker_server"
)

// Replica is a server of a node that is not its primary.
type Replica struct {
	Address string `json:"address"`
	// State is one of ReplicaStates. Reason says why the replica is out, with a clause such as "does not answer".
	State     string          `json:"state"`
	Reason    string          `json:"reason,omitempty"`
	Condition state.Condition `json:"condition,omitzero"`
	Zone      string          `json:"zone,omitempty"`
	// LagBytes is how much of the primary's replication stream it lacked at the latest look, or nil if that is not known.
	LagBytes *int64 `json:"lag_bytes,omitempty"`
	Persistence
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

// Shortage returns a clause about a node that has too few copies, or "". r can be nil.
func (r *Replication) Shortage() string {
	switch {
	case r == nil:
		return ""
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
