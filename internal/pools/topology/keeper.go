package topology

import (
	"errors"
	"log/slog"
	"maps"
	"slices"
	"time"

	"ringmain/internal/pools/remote"
	"ringmain/internal/pools/state"
)

// Copies has the settings for nodes with replicas. Its functions are called on Run's goroutine.
type Copies struct {
	// Policy returns the values for Replication.MinCopies and Replication.Readable.
	Policy func() (minCopies int, readable bool)
	// HeedsStops reports whether servers can announce their stop, see stops.go. It may be nil.
	HeedsStops func() bool
	// SharedSettings returns the settings that clients may change. It may be nil.
	SharedSettings func() []SharedSetting
	// Secret returns a new password.
	Secret func() string
}

// node looks after the servers in a slot that has replicas. The Controller calls tend often, and each call takes the steps that are due
// without waiting for permits, so that several nodes can fail over at once. replicas.go keeps the replicas in sync, and failover.go
// replaces the primary.
type node struct {
	c    *Controller
	slot int
	// record is nil until the primary is known.
	record *state.Replication
	due    time.Time // of the next call of tend

	// isSpread is set once Nodes.Spread has succeeded for the latest change that proxies must know. effective is its result.
	isSpread  bool
	effective time.Time
	// mayBeRead is set while a proxy may read from the replicas.
	mayBeRead bool
	// isUnstored is set if a review has changed the record, which the next look must commit.
	isUnstored bool
	watches    map[string]*watch   // by address
	profiles   map[string]*profile // by address
	// primaryCounters has those of the primary at the latest look, for its audit as a replica.
	primaryCounters state.Counters
	// leaves reports whether a replica is about to leave the node. It may be nil.
	leaves func(state.Replica) bool

	// healthFrom is the time until which the health checks may still be about the former primary.
	healthFrom time.Time
	// forced is the address that an operator has chosen, until that server is the primary. handover is the operator's request, or nil.
	// There is one only while the record has an heir, so each end of a promotion answers it.
	forced   string
	handover *request
	// awaitsRelief is set while the request of relieve is in the queue. reliefFrom is the earliest time for the next one.
	awaitsRelief bool
	reliefFrom   time.Time
	// mustDetach is set if a start has chosen a server that is still a replica.
	mustDetach bool
}

const (
	// lookInterval is the pause between two looks at a node. lookCost is added for each node, to limit the work in a large pool.
	lookInterval = 100 * time.Millisecond
	lookCost     = 2 * time.Millisecond
	// healthDelay is how long the health checks of all proxies may need to learn of a new primary.
	healthDelay = 3 * time.Second
)

// nodeIn returns the node in a slot, or nil if the slot has no replicas.
func (c *Controller) nodeIn(slot int) *node {
	s := &c.servers[slot]
	if s.node == nil && s.Replicas != "" && c.nodes != nil && c.isDurable() {
		s.node = &node{c: c, slot: slot, mayBeRead: true, watches: map[string]*watch{}, profiles: map[string]*profile{}}
	}
	return s.node
}

// replication returns the record of the server's node, or nil.
func (s *server) replication() *state.Replication {
	if s.node == nil {
		return nil
	}
	return s.node.record
}

// isFailingOver reports whether a replica is being promoted.
func (s *server) isFailingOver() bool {
	return s.replication() != nil && s.replication().Candidate != ""
}

// hasNewPrimary reports whether reports about the slot may still be about its former primary. n may be nil.
func (n *node) hasNewPrimary() bool { return n != nil && n.c.world.Now().Before(n.healthFrom) }

// tendNodes takes the steps that are due for all nodes with replicas.
func (c *Controller) tendNodes() {
	for i := range c.servers {
		n := c.nodeIn(i)
		if n == nil || c.world.Now().Before(n.due) {
			continue
		}
		n.due = c.world.Now().Add(lookInterval + time.Duration(len(c.servers)-1)*lookCost)
		n.tend()
	}
}

func (n *node) tend() {
	s := n.server()
	if s.state == up && !s.isFailingOver() {
		n.forced = "" // the start has obeyed
		n.tendReplicas()
	}
	if s.state != up && !s.isFailingOver() && s.Weight > 0 {
		n.replacePrimary()
	}
	if s.isFailingOver() {
		n.promote()
	}
	if !s.isFailingOver() && s.replication() != nil && s.replication().Held { // the new primary has not come into use
		n.change(func(r *state.Replication) { r.Held = false })
		n.publish()
	}
}

func (n *node) server() *server { return &n.c.servers[n.slot] }

func (n *node) log() *slog.Logger { return n.c.log(n.slot) }

// at returns the means to send commands to a server of the node.
func (n *node) at(address string) remote.Asker {
	return func(args ...string) ([]byte, error) { return n.c.nodes.CallAt(address, args...) }
}

// change replaces the record by an edited copy. Nobody else knows it yet.
func (n *node) change(edit func(*state.Replication)) {
	next := n.record.Clone()
	edit(next)
	next.Serial++
	if !bindsLike(next, n.record) {
		n.isSpread = false
	}
	n.record = next
}

// bindsLike reports whether a record demands no more of proxies than the one before it. They need not know that a replica is in sync.
func bindsLike(r *state.Replication, other *state.Replication) bool {
	same := func(a, b state.Replica) bool {
		return a.RunID == b.RunID && (a.State == b.State || a.State == state.ReplicaInSync)
	}
	return r.Term == other.Term && r.Candidate == other.Candidate && r.Readable == other.Readable && slices.EqualFunc(r.Awaited(), other.Awaited(), same)
}

// commit changes the record on the primary, and then for all proxies. If the primary does not confirm it, the record stays as it is.
// So a start that reaches the primary knows of each replica that has missed an acknowledged write.
func (n *node) commit(edit func(*state.Replication)) error {
	before := n.record
	n.change(edit)
	if err := n.c.writeMarker(n.slot, n.c.epoch); err != nil {
		n.change(func(r *state.Replication) {
			serial := r.Serial
			*r = *before.Clone()
			r.Serial = serial
		})
		return err
	}
	n.isUnstored = false
	n.publish()
	return nil
}

// publish passes the record on to all proxies, and to operators.
func (n *node) publish() {
	n.c.serve()
	n.c.publishStatus(n.slot)
}

// isEffective reports whether all proxies that may use the node know the record. through is as for Nodes.Spread.
func (n *node) isEffective(through string) (bool, error) {
	c := n.c
	if !n.isSpread {
		effective, err := c.nodes.Spread(n.slot, through)
		if err != nil {
			return false, err
		}
		n.isSpread = true
		n.effective = effective
	}
	if !c.world.Now().Before(n.effective) {
		return true, nil
	}
	if n.effective.Before(n.due) {
		n.due = n.effective
	}
	return false, nil
}

// newRecord returns the record for a new primary. All its replicas are out.
func (n *node) newRecord(primary string) *state.Replication {
	c := n.c
	c.epoch++
	r := &state.Replication{Term: c.epoch, Primary: primary}
	r.MinCopies, r.Readable = c.set.Copies.Policy()
	for _, address := range n.server().Replicas.List() {
		r.Replicas = append(r.Replicas, newReplica(address))
	}
	return r
}

// newReplica returns the entry for a server that has just been listed.
func newReplica(address string) state.Replica {
	return state.Replica{Address: address, State: state.ReplicaOut, Reason: notAttached, Condition: state.Condition{Code: state.NotAttached}, New: true}
}

// use makes a record the node's, whatever it was before.
func (n *node) use(r *state.Replication) {
	n.record = r
	n.isSpread = false
	clear(n.watches)
	maps.DeleteFunc(n.profiles, func(address string, _ *profile) bool { return !n.server().Has(address) })
}

// checkPrimary returns an error unless the process with a run id may come into use as the primary. n may be nil.
func (n *node) checkPrimary(runID string) error {
	if n != nil && (n.record == nil || n.record.Primary != runID || n.record.Candidate != "") {
		return errNoPrimary
	}
	return nil
}

var errNoPrimary = errors.New("it is not known to be the primary of its node")
