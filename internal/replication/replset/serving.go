package replset

import (
	"slices"
	"time"

	"ringmain/internal/state"
)

// This file watches a primary in use.

// look is a poll that the primary has answered. The polls of the replicas follow it.
type look struct {
	primary         *Status
	asked, answered time.Time
}

// serve enters the phase Serving.
func (n *Node) serve() {
	n.enter(Serving)
	n.inUse = true
	n.servesFrom = n.now
	n.abandoned = 0
	n.elected = nil
	n.forced = "" // the start has obeyed
	n.waits = state.Condition{}
	n.releaseCommands()
	n.publish()
	n.watchPrimary(n.tend)
	n.resumeOrder()
}

// firstLookTime limits how long requests wait for the first look at the replicas, whose result the primary may refuse to store.
const firstLookTime = 2 * time.Second

// isTakingFirstLook reports whether a replica from an earlier controller's record has yet to be confirmed or audited.
func (n *Node) isTakingFirstLook() bool {
	isUnseen := func(entry state.Replica) bool {
		return entry.Unconfirmed && entry.Condition.IsZero() || isUnaudited(entry)
	}
	return n.phase == Serving && n.now.Sub(n.servesFrom) < firstLookTime && slices.ContainsFunc(n.record.Replicas, isUnseen)
}

func isUnaudited(entry state.Replica) bool {
	return entry.State == state.ReplicaInSync && entry.Audit.RunID == ""
}

// releaseCommands ends the wait of the commands in a switchover. The caller must publish that.
func (n *Node) releaseCommands() {
	if n.record != nil && n.record.Held {
		n.change(func(r *state.Replication) { r.Held = false })
	}
}

// watchPrimary polls the primary until the phase ends, and calls tend whenever it is well.
func (n *Node) watchPrimary(tend func(look)) {
	asked, refusals := n.now, n.view.ModuleRefusals
	n.poll(n.entry.Address, func(primary *Status) {
		next := asked.Truncate(n.view.PollInterval).Add(n.view.PollInterval) // all nodes share one wake-up
		n.at(next, func() { n.watchPrimary(tend) })
		if !primary.answers() || n.now.Sub(asked) > missTime/2 {
			n.answersSince = n.now
		}
		switch {
		case !primary.answers():
			n.askWitnesses()
		case primary.RunID != n.record.Primary:
			n.primaryFails(state.Condition{Code: state.Restarted})
		case primary.IsReplica:
			n.primaryFails(state.Condition{Code: state.PrimaryDemoted})
		default:
			n.primaryCounters = primary.Counters
			n.lastLook = lastLook{failures: primary.Failures, seen: refusals}
			tend(look{primary, asked, n.now})
		}
	})
}

// askWitnesses takes a silent primary out if a replica in sync has lost its link. A primary that is merely busy keeps its links.
func (n *Node) askWitnesses() {
	for _, entry := range n.record.InSync() {
		if n.isBusyWith(entry.Address) {
			continue
		}
		n.poll(entry.Address, func(found *Status) {
			if found.RunID == entry.RunID && found.IsReplica && !found.Linked && !found.Syncing {
				n.primaryFails(state.Condition{Code: state.PrimaryLost})
			}
		})
	}
}

// primaryFails takes a primary in use out. A candidate then takes over without it, and otherwise an election follows.
func (n *Node) primaryFails(why state.Condition) {
	if n.phase != Serving && n.phase != Quiescing {
		return
	}
	n.inUse = false
	next := n.holdElection
	if n.phase == Quiescing {
		n.enter(Promoting)
		next = n.promote
	} else {
		n.enter(Electing)
	}
	n.ask(TakeOut{State: n.handOut(), Why: why}, func(Result) { next() })
}

// takenOut is primaryFails for a primary that the pool has taken out by itself.
func (n *Node) takenOut() {
	n.primaryFails(state.Condition{}) // the pool keeps its own reason
	n.inUse = false
}

// tend takes the next step for each server that is not busy with an earlier one. So a replica that hangs delays no other.
func (n *Node) tend(l look) {
	isPrepared := n.prepare()
	n.watchWhileStoring(l, isPrepared)
	if !n.isBusyWith(l.primary.Address) {
		n.reviewPrimary(l.primary) // also if it does not store what prepare asks for
	}
	n.notePrimaryCopy(l.primary)
	if !isPrepared {
		return
	}
	n.tendCounter(l.primary)
	n.nudge(l.primary)
	for _, entry := range n.record.Replicas {
		if !n.isBusyWith(entry.Address) {
			n.tendReplica(entry, l)
		}
	}
	if n.isUnstored && len(n.edits) == 0 {
		n.commit(edit{apply: noChange})
	}
	n.continueRelisting()
	if l.primary.declinesRole() {
		n.heedStop(l.primary.AnnouncesStop)
	}
}

// watchWhileStoring hurries a Store that keeps a failed replica from being dropped. It may wait for a task of the pool, which in turn
// waits for that replica's echo.
func (n *Node) watchWhileStoring(l look, isPrepared bool) {
	if n.hasUrgentEdit() {
		n.hurry()
	}
	if len(n.edits) == 0 || n.isHurried {
		return
	}
	for _, entry := range n.record.Awaited() {
		if n.isAsking(entry.Address) || isPrepared && !n.isBusyWith(entry.Address) {
			continue
		}
		n.poll(entry.Address, func(found *Status) {
			if !n.gatherEvidence(entry, found, l, n.now).fault().IsZero() {
				n.hurry()
			}
		})
	}
}

// prepare brings the parts of the record up to date that are about no single replica. It reports whether the replicas can be tended.
func (n *Node) prepare() bool {
	minCopies := n.view.MinCopies
	readable := n.view.Readable && !n.record.HasUnconfirmed() && len(n.record.ReplicasThat(isUnaudited)) == 0
	isCurrent := minCopies == n.record.MinCopies && readable == n.record.Readable
	if !isCurrent && len(n.edits) == 0 {
		n.commit(edit{apply: func(r *state.Replication) {
			r.MinCopies = minCopies
			r.Readable = readable
		}})
	}
	if n.mayBeRead && !n.record.Readable && n.isEffective() {
		n.mayBeRead = false
	}
	if !n.record.Guarded && len(n.edits) == 0 && !awaits[Guard](n) {
		n.ask(Guard{}, func(r Result) {
			if r.Err == nil { // otherwise, the next poll tries again
				n.commit(edit{apply: func(r *state.Replication) { r.Guarded = true }})
			}
		})
	}
	return isCurrent && n.record.Guarded
}
