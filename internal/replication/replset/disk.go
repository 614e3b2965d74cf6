package replset

import (
	"log/slog"
	"time"

	"ringmain/internal/state"
	"ringmain/internal/state/traits"
)

// This file replaces a primary that cannot save. It refuses all writes, including markers and notices, so a switchover is not possible.

// replacements keeps a server that was replaced from taking over for a pause, so that the role does not go back and forth between two bad
// disks.
type replacements struct {
	last  time.Time
	pause time.Duration
}

const firstReplacementPause, lastReplacementPause = 5 * time.Minute, 24 * time.Hour

// after counts a failover.
func (r replacements) after(now time.Time) replacements {
	if now.Sub(r.last) > 2*lastReplacementPause {
		r.pause = 0
	}
	return replacements{last: now, pause: min(max(2*r.pause, firstReplacementPause), lastReplacementPause)}
}

// heedFullDisk begins a failover if the primary cannot save, and a replica in sync can.
func (n *Node) heedFullDisk() {
	if !n.Traits(n.entry.Address).StopsWrites || n.order != nil {
		return
	}
	addresses, _ := Promotable(n.record, n.view.Refusals, func(address string) bool {
		replaced := n.profileOf(address).replaced
		return n.now.Sub(replaced.last) >= replaced.pause
	})
	var candidates []traits.Server
	forAll(addresses, func(_ int, address string, done func()) {
		n.ask(ReadTraits{Address: address, Known: n.Traits(address)}, func(r Result) {
			if r.Err == nil && !r.Traits.SaveFails && r.Traits.RunID == n.record.Replica(address).RunID {
				candidates = append(candidates, traits.Server{Address: address, Traits: r.Traits})
			}
			done()
		})
	}, func() {
		if len(candidates) == 0 || n.order != nil {
			return
		}
		best := bestCandidates(n.record, candidates, traits.Traits{Memory: n.record.Memory}, n.view.NeedRewrite)[0]
		if n.record.Replica(best).State == state.ReplicaInSync {
			n.replaceUnwritable(best)
		}
	})
}

// replaceUnwritable takes a primary that cannot save out, and promotes a candidate.
func (n *Node) replaceUnwritable(candidate string) {
	n.log(slog.LevelWarn, "a replica becomes the primary, because the primary cannot save", "replica", candidate)
	p := n.profileOf(n.entry.Address)
	p.replaced = p.replaced.after(n.now)
	n.inUse = false
	n.enter(Promoting) // first, so that no edit of the record is pending
	n.change(func(r *state.Replication) { r.Candidate = candidate })
	n.ask(TakeOut{State: n.handOut(), Why: state.Condition{Code: state.CannotSave}}, func(Result) { n.promote() })
}
