package replset

import (
	"cmp"
	"log/slog"
	"time"

	"ringmain/internal/state"
)

// This file takes the replicas of a serving node through their states. faults.go has the reasons for a drop.

// watch is what a node remembers about a server from one poll to the next, within one term.
type watch struct {
	// target is an offset that the primary had at the time since or later, and that the replica has not reached yet. since is zero if
	// there is none. known is when the primary's answer with it has arrived.
	target       int64
	since, known time.Time
	// earned is the time that its progress towards target has bought, and read its Status.ReadOffset at the latest poll, or 0.
	earned time.Duration
	read   int64
	// failing is when the replica began to fail, or zero.
	failing time.Time
	// missed is since when it has been in View.Missed, or zero.
	missed time.Time
	// fullCopies is Status.FullCopies of the primary when it was attached, plus those that were not its own. counted is that field,
	// and copied its own Status.Copied, at the latest poll that it has answered.
	fullCopies, counted, copied int64
	// drop is the reason for a drop that has begun, or zero. unstored is since when the primary has failed to store that, or zero.
	drop     state.Condition
	unstored time.Time
	// synced is when it has got in sync, or zero if that was before this watch.
	synced time.Time
	// wasInSync is set if its drop has begun in that state.
	wasInSync bool
	// retry is the earliest time for the next attempt to attach it.
	retry time.Time
	// review is the time of its next review.
	review time.Time
	// saves is profile.saves of the primary when the replica got its password. needsLogin is set if it must get another one.
	saves      int64
	needsLogin bool
	tally      tally
	rest       rest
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
	case n.processToRebuild(entry.Address) != "":
		n.drop(entry, state.Condition{Code: state.Rebuilt})
	case n.rests(entry, l):
	default:
		w.rest = rest{}
		n.poll(entry.Address, func(found *Status) {
			polled := n.now
			judge := func(entry state.Replica) {
				n.noteCopy(entry, found, l.primary) // first, so that no record has it in sync without that
				n.judge(entry, n.gatherEvidence(entry, found, l, polled))
			}
			n.tallyErrors(entry, found, l.primary, func(entry state.Replica) { n.audit(entry, found, l.primary, judge) })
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
	case fault.Code == state.CannotConnect:
		n.drop(entry, cmp.Or(entry.Unconnected, fault))
	case !fault.IsZero():
		n.drop(entry, fault)
	case !n.watchOf(entry.Address).unstored.IsZero() || entry.Condition.Code == state.DropUnstored:
		n.watchOf(entry.Address).unstored = time.Time{}
		n.noteCondition(entry.Address, state.Condition{})
	case n.hasConnected(e):
		entry.Unconnected = state.Condition{}
		n.commitReplica(entry, nil)
	case e.reached && !n.dropsName(e):
		n.watchOf(entry.Address).rest = restAfter(e)
		n.advance(entry, e.primary, e.since)
	case !e.reached && entry.State == state.ReplicaJoining:
		n.tendLink(e)
	}
}

// dropsName reports whether it has begun DropName for a replica that has caught up. A replica that resolves the name of a dead primary
// can hang for seconds, just when it must take over. It tries that while no reply waits for the replica, and while its lag is small
// enough to resume. If the IP address does not work, the replica is attached by name again, and keeps it.
func (n *Node) dropsName(e *evidence) bool {
	p := n.profileOf(e.entry.Address)
	if !e.found.FollowsName {
		p.keepsNameOf = ""
		return false
	}
	if e.entry.State != state.ReplicaJoining || n.now.Sub(e.since) > joinLag || p.keepsNameOf == e.primary.RunID {
		return false
	}
	p.keepsNameOf = e.primary.RunID
	n.ask(DropName{Replica: *e.found, Primary: *e.primary}, ignore)
	return true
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
		if !n.isEffective() || since.Before(n.effective) || n.awaitsCounter() {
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
			n.watchOf(entry.Address).synced = n.now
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
		n.commitDrop(entry, why, func() {
			w.drop = why
			w.wasInSync = true
			n.drop(entry, why)
		})
	case entry.State == state.ReplicaAwaited && n.mayBeRead && !n.isEffective():
		w.drop = why // it must not miss a write while a proxy reads there, so continueDrops goes on
	default:
		n.putOut(entry, why)
	}
}

// stableTime is how long a replica must stay in sync, so that its earlier setbacks no longer count.
const stableTime = 10 * time.Minute

// putOut is the last step of a drop.
func (n *Node) putOut(entry state.Replica, why state.Condition) {
	w, p := n.watchOf(entry.Address), n.profileOf(entry.Address)
	out := state.Replica{Address: entry.Address, State: state.ReplicaOut, Audit: entry.Audit}
	out.Audit.Copying = false
	out.Setbacks = state.Setbacks{Count: entry.Setbacks.Count + 1, Last: why}
	if w.wasInSync && n.now.Sub(w.synced) > stableTime {
		out.Setbacks.Count = 1
	}
	relapses := p.relapses
	if entry.Audit.Gap != state.NoGap || backsOff(why) {
		relapses = relapses.after(entry.RunID, n.now)
		out.Setbacks.Pause = relapses.pause
	}
	out = n.because(out, why)
	n.commitDrop(out, why, func() {
		*w = watch{}
		p.relapses = relapses
		n.log(slog.LevelWarn, "replica is out", "replica", entry.Address, "reason", "it "+out.Reason, "copies", 1+len(n.record.InSync()))
		if why.Code == state.CopyFails { // it would go on asking by itself
			n.ask(RevokeLogin{Replica: entry.Address, Primary: n.entry.Address}, ignore)
		}
	})
}

// commitDrop is commitReplica for a step of a drop. If the primary keeps refusing it, operators learn why clients wait.
func (n *Node) commitDrop(next state.Replica, why state.Condition, then func()) {
	w, isAwaited := n.watchOf(next.Address), n.record.Replica(next.Address).IsAwaited()
	n.commit(edit{about: next.Address, urgent: isAwaited, apply: func(r *state.Replication) { r.Set(next) }, then: func(err error) {
		switch {
		case err == nil:
			then()
		case !isAwaited:
		case w.unstored.IsZero():
			w.unstored = n.now
		case n.now.Sub(w.unstored) >= maxLag:
			n.noteCondition(next.Address, state.Condition{Code: state.DropUnstored, Cause: why.Code, Other: n.entry.Address, Detail: err.Error()})
		}
	}})
}

// noteCondition gives an awaited replica a condition or none, without the primary.
func (n *Node) noteCondition(address string, c state.Condition) {
	entry := n.record.Replica(address)
	if next := n.because(entry, c); next != entry {
		n.change(func(r *state.Replication) { r.Set(next) })
		n.publish()
		if !c.IsZero() {
			n.log(slog.LevelError, "the node waits for a replica", "replica", address, "reason", "it "+next.Reason)
		}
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
		why = withTrouble(state.Condition{Code: state.UnconfirmedSilent, Other: n.entry.Address, MayReturn: n.mayReturn()}, silent)
	default:
		why = state.Condition{Code: state.UnconfirmedRestarted, Address: silent.Address, Other: n.entry.Address, MayReturn: n.mayReturn()}
		why = withTrouble(why, silent)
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
