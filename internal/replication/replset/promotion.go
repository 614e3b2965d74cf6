package replset

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"

	"ringmain/internal/state"
	"ringmain/internal/state/traits"
)

// This file makes the candidate in the record a primary. Each step can be repeated, so the next coordinator continues. Until term.go
// takes over, the candidate has served nothing, and can be given up.

var errCandidateChanged = errors.New("it has been restarted, or has not kept the data of its primary")

// promote enters the phase Promoting.
func (n *Node) promote() {
	n.enter(Promoting)
	detach := func() { n.detach(n.record.Candidate, func(found *Status) { n.checkPromoted(found, n.fence) }) }
	if n.State() == n.published {
		detach()
		return
	}
	n.ask(Publish{State: n.handOut()}, func(Result) { detach() }) // proxies must expect it before it drops their subscriptions
}

// detach makes a server a primary, and calls then with what it says afterwards. What it has said before proves nothing.
func (n *Node) detach(address string, then func(*Status)) {
	n.prepareCandidate(address, func(err error) {
		if err != nil {
			then(&Status{Address: address, Err: err})
			return
		}
		n.ask(Promote{Address: address, RunID: n.chosenAt(address)}, func(r Result) { then(&r.Status) })
	})
}

// chosenAt returns the run id of the process that was chosen at an address, or "" if it is not known. A host name may lead to a
// server of another node by now.
func (n *Node) chosenAt(address string) string {
	switch {
	case n.elected != nil && n.elected.Address == address:
		return n.elected.RunID
	case n.record == nil:
		return ""
	}
	return n.record.Replica(address).RunID
}

// prepareCandidate takes the last look at a replica before its promotion. Afterwards, its evictions would look like a primary's.
func (n *Node) prepareCandidate(address string, then func(error)) {
	if n.record == nil {
		then(nil)
		return
	}
	n.poll(address, func(found *Status) {
		if !found.IsReplica {
			then(found.Err)
			return
		}
		n.noteGap(found)
		n.review(found, func(err error) {
			if err != nil || !traits.WouldEvict(n.Traits(address), n.record.Memory) {
				then(err)
				return
			}
			n.stopEviction(found, then)
		})
	})
}

// stopEviction keeps a candidate from evicting the keys that its primary has held.
func (n *Node) stopEviction(found *Status, then func(error)) {
	own := n.Traits(found.Address)
	n.ask(Configure{Address: found.Address, Name: evictionSetting, Value: traits.NoEviction}, func(r Result) {
		if r.Err == nil {
			setup := n.record.Setup(found.Address)
			setup.RunID = found.RunID
			setup.Suspended = own.Memory
			n.setSetup(setup)
			n.log(slog.LevelWarn, "eviction is switched off on the next primary (maxmemory-policy noeviction), so it refuses writes while it is full",
				"replica", found.Address, "reason", "it "+traits.Evicts.Explain(own))
		}
		then(r.Err)
	})
}

// checkPromoted calls then if the candidate has kept all acknowledged writes, or an operator has chosen it. Otherwise, the next election
// decides what its data is worth.
func (n *Node) checkPromoted(found *Status, then func(*Status)) {
	n.noteGap(found)
	switch gap := n.record.Replica(found.Address).Audit.Gap; {
	case !found.answers():
		n.abandonCandidate(found.Err)
	case mayBePromoted(n.record, found), n.forced == found.Address:
		then(found)
	case gap != state.NoGap:
		n.abandonCandidate(errors.New("it " + gap.Clause()))
	default:
		n.abandonCandidate(errCandidateChanged)
	}
}

// fence enters the phase Fencing. The former primary gets no echo any more, but proxies may still read from replicas or their near
// caches until their permits expire.
func (n *Node) fence(promoted *Status) {
	n.enter(Fencing)
	began := n.now
	n.watchCandidate(promoted)
	n.awaitPermits(promoted.Address, func(err error) {
		switch {
		case err != nil:
			n.abandonCandidate(err)
		case n.effective.After(began): // what it has said is old by now
			n.ask(Inspect{Address: promoted.Address}, func(r Result) {
				if n.isUnchanged(&r.Status, promoted) {
					n.checkPromoted(&r.Status, n.install)
				}
			})
		default:
			n.poll(promoted.Address, func(found *Status) {
				if n.isUnchanged(found, promoted) {
					n.install(promoted)
				}
			})
		}
	})
}

// watchCandidate polls a candidate that has been promoted until the phase ends.
func (n *Node) watchCandidate(promoted *Status) {
	n.at(n.now.Add(n.view.PollInterval), func() {
		n.poll(promoted.Address, func(found *Status) {
			if n.isUnchanged(found, promoted) {
				n.watchCandidate(promoted)
			}
		})
	})
}

// isUnchanged reports whether the candidate is still the process that was promoted, and a primary. If not, it gives it up.
func (n *Node) isUnchanged(found, promoted *Status) bool {
	if found.RunID != promoted.RunID || found.IsReplica {
		n.abandonCandidate(cmp.Or(found.Err, errCandidateChanged))
		return false
	}
	return true
}

// abandonCandidate ends a failover. The candidate has served nothing, and no write was acknowledged without it. So a primary in use
// serves again, and a node without one holds its next election.
func (n *Node) abandonCandidate(cause error) {
	candidate := n.record.Candidate
	n.change(func(r *state.Replication) {
		r.Candidate = ""
		r.Held = false
	})
	n.publish()
	n.log(slog.LevelWarn, "a replica could not become the primary", "replica", candidate, "cause", cause)
	n.answer(fmt.Errorf("the server at %s could not become the primary: %w", candidate, cause))
	if n.abandoned++; n.inUse {
		n.serve()
	} else {
		n.awaitElection()
	}
}
