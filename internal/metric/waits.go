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

// NoticedWait is the time from which a wait that has ended is counted, unless its command has failed or was forgotten.
const NoticedWait = 100 * time.Millisecond

// WaitEnd says how the wait of a command for a failed or silent server has ended.
type WaitEnd uint8

// The ends of a wait.
const (
	WaitServed    WaitEnd = iota // a server has answered the command
	WaitForgotten                // a plain write was acknowledged without its server's reply
	WaitFailed                   // the client got an error, or lost its connection
	WaitEnds      int     = iota // the number of ends
)

var waitEndNames = [WaitEnds]string{"served", "forgotten", "failed"}

// String returns the value for the label of the metric.
func (e WaitEnd) String() string { return waitEndNames[e] }

// Waited has an event loop's counters for the waits for one server that have ended.
type Waited struct {
	Ends     [WaitEnds]uint64
	Duration Histogram
	// Latest covers all loops. It is nil until a wait has ended, and never changes.
	Latest *Outage
}

// Add adds the counters of another loop.
func (w *Waited) Add(o *Waited) {
	addEach(w.Ends[:], o.Ends[:])
	w.Duration.Add(&o.Duration)
	if w.Latest == nil || o.Latest != nil && o.Latest.Ended.After(w.Latest.Ended) {
		w.Latest = o.Latest
	}
}

// Outage sums up waits for one server that have ended shortly after each other.
type Outage struct {
	// Began is when the first of these waits began, and Ended when the last one ended.
	Began, Ended time.Time
	Ends         [WaitEnds]uint64
	Longest      time.Duration
}

// Commands returns the number of waits.
func (o *Outage) Commands() (n uint64) {
	for _, ends := range o.Ends {
		n += ends
	}
	return n
}
