package replset

import (
	"cmp"
	"fmt"
	"log/slog"
	"slices"

	"ringmain/internal/state"
	"ringmain/internal/state/traits"
)

// This file begins the term of a new primary, and brings it into use. There is no way back from here.

// install enters the phase Attaching, with a candidate that has been promoted.
func (n *Node) install(promoted *Status) {
	n.enter(Attaching)
	before, former := n.record, n.entry.Address
	planned := n.inUse && n.view.Down.IsZero()
	lossless := mayBePromoted(before, promoted) && !before.HasUnconfirmed() && n.forced != promoted.Address
	n.inUse = false
	n.beginTerm(promoted, lossless, nil)
	if lossless {
		n.change(func(r *state.Replication) { n.inherit(r, before, promoted, former, planned) })
	}
	// The next coordinator must know the primary before its marker says so.
	n.ask(Install{State: n.handOut(), Why: n.view.Down}, func(Result) {
		if !planned {
			n.attachAll(former, func() { n.comeBack(true) }) // the one that has failed could delay the node by a timeout
			return
		}
		subscribed := n.now.Add(n.view.SubscribeTime)
		n.attachAll("", func() { n.at(subscribed, func() { n.comeBack(true) }) })
	})
}

// beginTerm makes the winner the primary in a new record. b is the ballot that has elected a server which has not been a replica, or nil.
func (n *Node) beginTerm(winner *Status, lossless bool, b *ballot) {
	before, former := n.record, n.entry.Address
	forced := n.forced == winner.Address
	n.entry = n.entry.WithPrimary(winner.Address)
	r := n.newRecord(winner.RunID)
	r.Guarded = before == nil && winner.Marker == nil // no proxy has used it yet
	r.History = historyAfter(before, former, winner, n.entry.Replicas.List())
	if forced {
		r.History = givingUp(r, n.entry.Replicas.List())
	}
	if before != nil {
		r.Guarded = before.Guarded
		r.Held = before.Held
		r.Counting = before.Counting
		r.Memory = before.Memory
		r.Setups = before.Setups
	}
	for k := range r.Replicas {
		entry := &r.Replicas[k]
		switch {
		case before == nil || forced:
		case before.Replica(entry.Address).Diverged:
			entry.Diverged, entry.Fork = true, before.Replica(entry.Address).Fork
		case b != nil && b.mayBeAhead(entry.Address, winner):
			entry.Diverged, entry.Fork = true, b.forkOf(entry.Address, winner)
		}
		entry.New = !forced && (before == nil || before.Replica(entry.Address).New)
		if before != nil {
			entry.Audit = before.Replica(entry.Address).Audit
		}
		if before != nil && hasGap(before, winner) { // a partial resync would keep what the winner lacks
			entry.Audit.Gap = cmp.Or(entry.Audit.Gap, state.GapPossible)
		}
	}
	n.use(r)
	if before != nil {
		n.log(slog.LevelWarn, "the node has a new primary", "lossless", lossless, "term", r.Term)
	}
}

// inherit completes the first record of a primary that has all acknowledged writes. The other servers that have them stay in sync, so
// they can take over if it fails at once. After a switchover, the former primary is one of them.
func (n *Node) inherit(r, before *state.Replication, promoted *Status, former string, planned bool) {
	r.Former = before.Primary
	r.FormerReplID = promoted.PreviousReplID
	r.ReplID = promoted.ReplID
	r.Settings = before.Settings
	whole := before.InSync()
	if planned {
		audit := state.Audit{RunID: before.Primary, Counters: n.primaryCounters}
		whole = append(whole, state.Replica{Address: former, State: state.ReplicaInSync, RunID: before.Primary, Audit: audit})
	}
	for _, entry := range whole {
		entry.Audit.MaySkip = entry.Audit.MaySkip || traits.MaySkip(n.Traits(entry.Address), n.Traits(promoted.Address))
		r.Set(entry)
	}
}

// attachAll attaches the other servers, except for the one at an address, which may be "". Those that catch up within a moment are in
// sync, and no command waits for the rest. No proxy uses the new primary yet, so this needs no wait for permits.
func (n *Node) attachAll(except string, then func()) {
	// If the new primary fails meanwhile, the record stays as it is, and the replicas that it has in sync take over.
	withPrimary := func(next func(primary *Status)) {
		n.poll(n.entry.Address, func(primary *Status) {
			if primary.IsPrimaryOf(n.record) == nil {
				next(primary)
			} else {
				then()
			}
		})
	}
	entries := slices.DeleteFunc(slices.Clone(n.record.Replicas), func(entry state.Replica) bool { return entry.Address == except })
	attach := func(primary *Status, next func()) {
		forAll(entries, func(k int, entry state.Replica, done func()) {
			out := state.Replica{Address: entry.Address, State: state.ReplicaOut, New: entry.New, Audit: entry.Audit}
			out.Diverged, out.Fork = entry.Diverged, entry.Fork
			n.attach(out, primary, func(attached state.Replica) {
				entries[k] = attached
				done()
			})
		}, next)
	}
	record := func(primary *Status) {
		n.change(func(r *state.Replication) {
			r.ReplID = primary.ReplID
			for _, entry := range entries {
				r.Set(entry)
			}
		})
		then()
	}
	catchUp := func(primary *Status) { n.catchUpNewReplicas(entries, primary, func() { withPrimary(record) }) }
	withPrimary(func(primary *Status) { attach(primary, func() { withPrimary(catchUp) }) })
}

// catchUpNewReplicas marks those of the entries as in sync that have just been attached, and catch up within a moment.
func (n *Node) catchUpNewReplicas(entries []state.Replica, primary *Status, then func()) {
	forAll(entries, func(k int, entry state.Replica, done func()) {
		if entry.State != state.ReplicaJoining || entry.Audit.Gap != state.NoGap || !n.record.Guarded {
			done()
			return
		}
		n.ask(CatchUp{Replica: entry, Primary: *primary, Within: CatchUpTime / 2}, func(r Result) {
			if r.Err == nil {
				entries[k].State = state.ReplicaInSync
			}
			done()
		})
	}, then)
}

// comeBack enters the phase Returning. promoted is set if the primary has just been a candidate.
func (n *Node) comeBack(promoted bool) {
	n.enter(Returning)
	n.releaseCommands()
	offered := n.State()
	n.ask(Return{State: offered, Promoted: promoted}, func(r Result) {
		if r.Err == nil {
			n.published = offered
			n.answer(nil)
			n.serve()
			return
		}
		n.publish()
		if promoted {
			n.answer(fmt.Errorf("the server at %s is the primary, but is not in use yet: %w", n.entry.Address, r.Err))
		}
		n.awaitElection()
	})
}
