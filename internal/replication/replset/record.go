package replset

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"ringmain/internal/state"
	"ringmain/internal/state/advice"
)

// This file changes a node's record. A change can take three steps: to the primary's marker (commit), into a plan (publish), and to
// all proxies that may use the node (awaitPermits).

// records has a node's entry and record, and how far their changes have got.
type records struct {
	// Of entry, only the addresses count.
	entry state.Listed
	// record is nil until the primary is known. It is replaced, and never changed.
	record *state.Replication
	// epoch is the highest that the node has seen in a marker, or has used for a term.
	epoch uint64
	// inherited and isByPredecessor are from the event Begin.
	inherited       *state.Replication
	isByPredecessor func(*state.Marker) bool
	// waits is as in State.
	waits state.Condition

	// edits has the changes for the primary's marker. The first one is being stored.
	edits []edit
	// drafted is the Serial of the latest record that the primary may have stored.
	drafted uint64
	// isUnstored is set if the record has a change that the next poll must commit.
	isUnstored bool
	// storing is the request for the first edit, and isHurried is set if that is urgent. None is before the time hurryFrom.
	storing   ID
	isHurried bool
	hurryFrom time.Time

	// published is the latest state that the pool has been given.
	published State

	// binding counts the changes that proxies must know. effective is when they all know the latest one, or zero if it has not been
	// spread yet. spreading is the binding for which isEffective has begun that.
	binding, spreading int
	effective          time.Time
	// mayBeRead is set while a proxy may read from the replicas.
	mayBeRead bool
}

// edit is a change that takes effect once the primary has confirmed it.
type edit struct {
	// about is the address of the server that waits for it, or "".
	about string
	apply func(*state.Replication)
	// entry replaces the node's, unless it is nil.
	entry  *state.Listed
	urgent bool
	// then gets the result of Store. It may be nil.
	then func(error)
}

// State returns the present state of the node.
func (n *Node) State() State { return n.stateWith(n.entry, n.record) }

func (n *Node) stateWith(entry state.Listed, record *state.Replication) State {
	if entry.Replicas == "" {
		record = nil
	}
	return State{Primary: entry.Address, Replicas: entry.Replicas, Record: record, Epoch: n.epoch, Waits: n.waits}
}

// edited returns a changed copy of the record, which is later than all that exist.
func (n *Node) edited(apply func(*state.Replication)) *state.Replication {
	next := n.record.Clone()
	apply(next)
	next.Serial = max(n.record.Serial, n.drafted) + 1
	updateHistory(next, n.record)
	return next
}

// change edits the record. Nobody else knows that yet.
func (n *Node) change(apply func(*state.Replication)) { n.advanceTo(n.edited(apply)) }

// note is change for what the primary should learn at the next poll.
func (n *Node) note(apply func(*state.Replication)) {
	n.change(apply)
	n.isUnstored = true
}

func noChange(*state.Replication) {}

// advanceTo replaces the record by the next one of the same term.
func (n *Node) advanceTo(next *state.Replication) {
	if !bindsLike(next, n.record) {
		n.rebind()
	}
	n.record = next
	n.mayBeRead = n.mayBeRead || next.Readable
}

// use makes a record the node's, whatever it was before. r may be nil.
func (n *Node) use(r *state.Replication) {
	n.record = r
	n.drafted = 0
	n.mayBeRead = n.mayBeRead || r != nil && r.Readable
	n.rebind()
	clear(n.watches)
	n.counter = counterWatch{}
	maps.DeleteFunc(n.profiles, func(address string, _ *profile) bool { return !n.entry.Has(address) })
}

func (n *Node) rebind() {
	n.binding++
	n.effective = time.Time{}
}

// bindsLike reports whether a record demands no more of proxies than the one before it. They need not know that a replica is in sync.
func bindsLike(r, before *state.Replication) bool {
	same := func(a, b state.Replica) bool {
		return a.RunID == b.RunID && (a.State == b.State || a.State == state.ReplicaInSync)
	}
	return r.Term == before.Term && r.Candidate == before.Candidate && r.Readable == before.Readable && r.Counts() == before.Counts() &&
		slices.EqualFunc(r.Awaited(), before.Awaited(), same)
}

// commit changes the record on the primary, and then for all proxies. If the primary does not confirm it, the record stays as it is.
// So a start that reaches the primary knows of each replica that has missed an acknowledged write.
func (n *Node) commit(e edit) {
	n.edits = append(n.edits, e)
	if len(n.edits) == 1 {
		n.storeFirstEdit()
	} else if e.urgent {
		n.hurry()
	}
}

// hurryPause is the time after an urgent Store has failed in which none is urgent. Futile attempts must not keep interrupting the pool.
const hurryPause = 3 * time.Second

// hurry makes the pending Store urgent, because a drop waits for it.
func (n *Node) hurry() {
	if len(n.edits) > 0 && !n.isHurried && !n.now.Before(n.hurryFrom) {
		n.isHurried = true
		n.emit(Hurry{ID: n.storing})
	}
}

// hasUrgentEdit reports whether a drop is being stored, or waits for that.
func (n *Node) hasUrgentEdit() bool {
	return slices.ContainsFunc(n.edits, func(e edit) bool { return e.urgent })
}

// intended returns the record as it will be if the primary confirms all edits.
func (n *Node) intended() *state.Replication {
	next := n.record.Clone()
	for _, e := range n.edits {
		e.apply(next)
	}
	return next
}

// commitReplica commits the entry of a replica. then is only called after a success, and may be nil. After a failure, the next poll
// decides anew.
func (n *Node) commitReplica(entry state.Replica, then func()) {
	isDrop := entry.State == state.ReplicaAwaited && n.record.Replica(entry.Address).State == state.ReplicaInSync // for a gap
	n.commit(edit{about: entry.Address, urgent: isDrop, apply: func(r *state.Replication) { r.Set(entry) }, then: func(err error) {
		if err == nil && then != nil {
			then()
		}
	}})
}

func (n *Node) storeFirstEdit() {
	e := n.edits[0]
	base, draft := n.record, n.edited(e.apply)
	n.drafted = draft.Serial
	op := Store{State: n.stateWith(*cmp.Or(e.entry, &n.entry), draft)}
	n.isHurried = n.hasUrgentEdit() && !n.now.Before(n.hurryFrom)
	n.send(pending{op: op, then: func(r Result) { n.stored(base, draft, r.Err) }}, n.isHurried)
	n.storing = n.lastID
}

// stored takes the result of the first edit, which has made a draft of the record base.
func (n *Node) stored(base, draft *state.Replication, err error) {
	e := n.edits[0]
	n.edits = n.edits[1:]
	if err != nil && n.isHurried {
		n.hurryFrom = n.now.Add(hurryPause)
	}
	if err != nil {
		n.change(noChange) // the primary may have the draft, which must not look like a later record
		n.ask(Keep{State: n.handOut()}, ignore)
	} else {
		n.entry = *cmp.Or(e.entry, &n.entry)
		if n.isUnstored = n.record != base; n.isUnstored {
			draft = n.edited(e.apply)
		}
		n.advanceTo(draft)
		n.publish()
	}
	if len(n.edits) > 0 {
		n.storeFirstEdit()
	}
	if e.then != nil {
		e.then(err)
	}
}

// abandonEdits gives up the edits of the phase that has ended.
func (n *Node) abandonEdits() {
	if len(n.edits) > 0 {
		n.edits = nil
		n.change(noChange) // as after a Store that has failed
	}
	n.spreading = 0
}

// handOut returns the state for an op that gives it to the pool.
func (n *Node) handOut() State {
	n.published = n.State()
	return n.published
}

// publish passes the state on to all proxies and to operators, if it has changed.
func (n *Node) publish() {
	now, before := n.State(), n.published
	now.Epoch = before.Epoch // it needs no plan of its own
	if now != before {
		n.ask(Publish{State: n.handOut()}, ignore)
	}
}

// awaitPermits calls then once all proxies that may use the node know its record, or with the error of Spread.
func (n *Node) awaitPermits(through string, then func(error)) {
	again := func() { n.awaitPermits(through, then) }
	switch {
	case n.effective.IsZero():
		binding := n.binding
		n.publish()
		n.ask(Spread{Through: through}, func(r Result) {
			if r.Err != nil {
				then(r.Err)
				return
			}
			if n.binding == binding && n.effective.IsZero() {
				n.effective = r.Effective
			}
			again()
		})
	case n.now.Before(n.effective):
		n.at(n.effective, again)
	default:
		then(nil)
	}
}

// isEffective reports whether all proxies that may use a serving node know its record. If not, it makes sure that they will.
func (n *Node) isEffective() bool {
	if !n.effective.IsZero() {
		return !n.now.Before(n.effective)
	}
	if n.spreading != n.binding {
		n.spreading = n.binding
		n.awaitPermits(n.entry.Address, func(err error) {
			if err != nil {
				n.spreading = 0 // the next poll tries again
				return
			}
			n.continueDrops()
		})
	}
	return false
}

// newRecord returns the record for a new primary, in a new term. All its replicas are out.
func (n *Node) newRecord(primary string) *state.Replication {
	n.epoch = max(n.epoch, n.view.Epoch) + 1
	if n.record != nil {
		n.epoch = max(n.epoch, n.record.Term+1)
	}
	return FirstRecord(n.epoch, primary, n.entry.Replicas, n.view)
}

// FirstRecord returns the record with which a term begins. primary is a run id.
func FirstRecord(term uint64, primary string, replicas state.Addresses, view View) *state.Replication {
	r := &state.Replication{Term: term, Primary: primary, MinCopies: view.MinCopies, Readable: view.Readable}
	for _, address := range replicas.List() {
		r.Replicas = append(r.Replicas, newReplica(address))
	}
	return r
}

// newReplica returns the entry for a server that has just been listed.
func newReplica(address string) state.Replica {
	entry := state.Replica{Address: address, State: state.ReplicaOut, New: true}
	return withCondition(entry, state.Condition{Code: state.NotAttached}, advice.Subject{})
}

// because returns the entry of a replica with another condition, which may be zero.
func (n *Node) because(entry state.Replica, c state.Condition) state.Replica {
	return withCondition(entry, c, advice.Subject{Pool: n.view.Pool, Node: n.view.Name})
}

func withCondition(entry state.Replica, c state.Condition, about advice.Subject) state.Replica {
	entry.Condition = c
	entry.Reason = advice.Clause(about, c)
	return entry.Bounded()
}

// fit gives a record an entry for each of some replicas, and no others.
func fit(r *state.Replication, replicas state.Addresses) {
	var entries []state.Replica
	for _, address := range replicas.List() {
		entries = append(entries, cmp.Or(r.Replica(address), newReplica(address)))
	}
	r.Replicas = entries
}
