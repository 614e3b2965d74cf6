package replset

import (
	"log/slog"
	"time"

	"ringmain/internal/pools/state"
)

// This file takes the replicas of a serving node through their states. faults.go has the reasons for a drop.

// watch is what a node remembers about a server from one poll to the next, within one term.
type watch struct {
	// target is an offset that the primary had at the time since or later, and that the replica has not reached yet. since is zero if
	// there is none.
	target int64
	since  time.Time
	// failing is when the replica began to fail, or zero.
	failing time.Time
	// drop is the reason for a drop that has begun, or zero.
	drop state.Condition
	// retry is the earliest time for the next attempt to attach it.
	retry time.Time
	// review is the time of its next review.
	review time.Time
	// saves is profile.saves of the primary when the replica got its password. needsLogin is set if it must get another one.
	saves      int64
	needsLogin bool
}

// joinLag is the longest lag with which a replica becomes awaited.
const joinLag = maxLag / 4

func (n *Node) watchOf(address string) *watch {
	if n.watches[address] == nil {
		n.watches[address] = &watch{}
	}
	return n.watches[address]
}

// tendReplica begins the next step for a replica.
func (n *Node) tendReplica(entry state.Replica, l look) {
	switch w := n.watchOf(entry.Address); {
	case entry.Unconfirmed:
		n.confirm(entry)
	case entry.State == state.ReplicaOut:
		n.tendOut(entry, l.primary)
	case !w.drop.IsZero():
		n.drop(entry, w.drop)
	case n.leaves(entry):
		n.drop(entry, state.Condition{Code: state.LeavesNode})
	default:
		n.poll(entry.Address, func(found *Status) {
			polled := n.now
			n.audit(entry, found, l.primary, func(entry state.Replica) { n.judge(entry, n.gatherEvidence(entry, found, l, polled)) })
		})
	}
}

// audit stores the next audit of a replica that is not out, and drops it for a gap. Otherwise, it calls then with its entry.
func (n *Node) audit(entry state.Replica, found, primary *Status, then func(state.Replica)) {
	if found.RunID != entry.RunID { // judge drops it, and attach looks at its next process
		then(entry)
		return
	}
	n.reviewReplica(auditAfterCopy(entry.Audit, found, primary), found, primary, func(audit state.Audit) {
		next := entry.WithAudit(audit)
		goOn := func() {
			if !audit.Copying && audit.Gap != state.NoGap && dropsForGap(n.intended(), next) {
				n.drop(next, state.Condition{Code: state.NeedsFullCopy, Gap: audit.Gap})
			} else {
				then(next)
			}
		}
		if next == entry {
			goOn()
		} else {
			n.commitReplica(next, goOn)
		}
	})
}

// judge drops a replica that is not out, or gives it its next state, if either is due.
func (n *Node) judge(entry state.Replica, e *evidence) {
	switch fault := e.fault(); {
	case !fault.IsZero():
		n.drop(entry, fault)
	case e.reached:
		n.advance(entry, e.primary, e.since)
	}
}

// advance gives a replica its next state if that is due. It has all that the primary had at the time since.
func (n *Node) advance(entry state.Replica, primary *Status, since time.Time) {
	switch entry.State {
	case state.ReplicaJoining:
		if n.now.Sub(since) <= joinLag {
			entry.State = state.ReplicaAwaited
			n.commitReplica(entry, func() { n.isEffective() }) // begins the wait
		}
	case state.ReplicaAwaited:
		// From the time effective on, all writes wait for the replica. And it has all earlier ones.
		if !n.isEffective() || since.Before(n.effective) {
			return
		}
		n.shareSettings(entry.Address, func(err error) {
			if err == nil {
				n.markInSync(entry, primary)
			}
		})
	}
}

func (n *Node) markInSync(entry state.Replica, primary *Status) {
	entry.State = state.ReplicaInSync
	apply := func(r *state.Replication) {
		r.Set(entry)
		r.ReplID = primary.ReplID
	}
	n.commit(edit{about: entry.Address, apply: apply, then: func(err error) {
		if err == nil {
			n.log(slog.LevelInfo, "replica is in sync", "replica", entry.Address)
		}
	}})
}

// drop takes the next step after which replies no longer wait for a replica. The primary must confirm each, so a replica that has
// lost its link to a dead primary stays in sync.
//
// A replica in sync first becomes merely awaited. The primary may store a marker without confirming it, and the replica is then promoted.
// A start that reaches only this former primary must still wait for the replica.
func (n *Node) drop(entry state.Replica, why state.Condition) {
	w := n.watchOf(entry.Address)
	switch {
	case entry.State == state.ReplicaInSync:
		entry.State = state.ReplicaAwaited
		n.commitReplica(entry, func() {
			w.drop = why
			n.drop(entry, why)
		})
	case entry.State == state.ReplicaAwaited && n.mayBeRead && !n.isEffective():
		w.drop = why // it must not miss a write while a proxy reads there, so continueDrops goes on
	default:
		out := n.because(state.Replica{Address: entry.Address, State: state.ReplicaOut, Audit: entry.Audit}, why)
		out.Audit.Copying = false
		n.commitReplica(out, func() {
			*w = watch{}
			if p := n.profileOf(entry.Address); entry.Audit.Gap != state.NoGap {
				p.relapses = p.relapses.after(entry.RunID, n.now)
			}
			n.log(slog.LevelWarn, "replica is out", "replica", entry.Address, "reason", "it "+out.Reason, "copies", 1+len(n.record.InSync()))
		})
	}
}

// continueDrops is called when the permits have expired for which drops may wait.
func (n *Node) continueDrops() {
	for _, entry := range n.record.Awaited() {
		if why := n.watchOf(entry.Address).drop; !why.IsZero() && !n.isBusyWith(entry.Address) {
			n.drop(entry, why)
		}
	}
}

// confirm finds out whether a replica has replaced the primary before this controller began. Until then, it must stay awaited: if it
// has, the former primary gets no echo, and so acknowledges nothing.
func (n *Node) confirm(entry state.Replica) {
	n.ask(Inspect{Address: entry.Address, Fences: true}, func(r Result) {
		asked := []Status{r.Status}
		if !r.Status.answers() || r.Status.RunID == entry.RunID || n.hasLaterTerm(&r.Status) {
			n.concludeConfirmation(entry, asked)
			return
		}
		// A restarted one may have forgotten a later term, and passed its role on.
		others := n.record.ReplicasThat(func(other state.Replica) bool { return other.Address != entry.Address })
		asked = append(asked, make([]Status, len(others))...)
		forAll(others, func(k int, other state.Replica, done func()) {
			inspect := pending{op: Inspect{Address: other.Address, Fences: true}, about: entry.Address, then: func(r Result) {
				asked[1+k] = r.Status
				done()
			}}
			n.send(inspect, false)
		}, func() { n.concludeConfirmation(entry, asked) })
	})
}

func (n *Node) hasLaterTerm(found *Status) bool {
	return found.record() != nil && n.owns(found.Marker) && found.record().Term > n.record.Term
}

// concludeConfirmation takes what the servers have said that may know of a later term. The first is the replica itself.
func (n *Node) concludeConfirmation(entry state.Replica, asked []Status) {
	b := ballot{servers: asked}
	if successor := b.find(n.hasLaterTerm); successor != nil {
		n.primaryFails(state.Condition{Code: state.Superseded, Address: successor.Address})
		return
	}
	var why state.Condition
	switch silent := b.silent(anyServer); {
	case silent == nil:
	case silent.Address == entry.Address:
		why = state.Condition{Code: state.UnconfirmedSilent, Other: n.entry.Address}
	default:
		why = state.Condition{Code: state.UnconfirmedRestarted, Address: silent.Address, Other: n.entry.Address}
	}
	next := n.because(entry, why)
	next.Unconfirmed = !why.IsZero()
	if next == entry {
		return
	}
	n.commitReplica(next, func() {
		if next.Unconfirmed {
			n.log(slog.LevelError, "the node waits for a replica", "replica", entry.Address, "reason", "it "+next.Reason)
		}
	})
}
