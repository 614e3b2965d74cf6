package metric

import (
	"slices"
	"time"
)

// LongWait is the time from which a wait is reported. Shorter ones are part of normal work.
const LongWait = time.Second

// WaitCause says what commands wait for. Its values appear in the API and in labels.
type WaitCause string

// The causes of a Wait.
const (
	WaitDown    WaitCause = "down"    // the node is out or not connected, in a pool that waits
	WaitHeld    WaitCause = "held"    // a switchover, a move or a reload holds its commands
	WaitPermit  WaitCause = "permit"  // this proxy has no permit
	WaitReplica WaitCause = "replica" // the reply is at the gate, and lacks a replica's echo
	WaitQueue   WaitCause = "queue"   // the queue is full, or no dedicated connection is free
	WaitReply   WaitCause = "reply"   // the server has not answered
)

// WaitCauses returns all causes.
func WaitCauses() []WaitCause {
	return []WaitCause{WaitDown, WaitHeld, WaitPermit, WaitReplica, WaitQueue, WaitReply}
}

// Wait describes the commands that wait for one node with the same cause.
type Wait struct {
	Cause WaitCause
	// Replica is the address of the replica if Cause is WaitReplica.
	Replica string
	// Commands leaves out those that are still in a client's input behind a waiting one.
	Commands int
	Oldest   time.Duration
}

// Waits has one Wait for each cause and replica.
type Waits []Wait

// Add merges w into the list, unless its oldest command has waited for less than LongWait.
func (list *Waits) Add(w Wait) {
	if w.Commands == 0 || w.Oldest < LongWait {
		return
	}
	i := slices.IndexFunc(*list, func(o Wait) bool { return o.Cause == w.Cause && o.Replica == w.Replica })
	if i < 0 {
		*list = append(*list, w)
		return
	}
	same := &(*list)[i]
	same.Commands += w.Commands
	same.Oldest = max(same.Oldest, w.Oldest)
}
