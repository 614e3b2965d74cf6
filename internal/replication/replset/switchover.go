package replset

import (
	"fmt"
	"log/slog"
	"time"

	"ringmain/internal/state"
)

// This file has the first phase of a switchover, in which the primary is still in use. promotion.go has the next ones.

// CatchUpTime limits the waits for replicas during which commands wait, too.
const CatchUpTime = 500 * time.Millisecond

// switchOver makes the server at an address the candidate, and lets the node's commands wait.
func (n *Node) switchOver(candidate string) {
	n.log(slog.LevelInfo, "a replica becomes the primary, as planned", "replica", candidate)
	n.enter(Quiescing) // first, so that no edit of the record is pending
	n.change(func(r *state.Replication) {
		r.Candidate = candidate
		r.Held = true
	})
	n.quiesce()
}

// quiesce waits until the primary has no pending commands, and its replicas have all its writes. Then the promotion begins.
func (n *Node) quiesce() {
	n.awaitPermits(n.entry.Address, func(err error) {
		if err != nil {
			n.abandonCandidate(err)
			return
		}
		n.ask(FinishCommands{}, func(Result) { n.catchUpAll() })
	})
	n.watchPrimary(n.checkReplicas)
}

// checkReplicas ends a switchover if an awaited replica fails, whether it is the candidate or not. Pending commands would wait for its
// echo, and only a serving node drops it. A forced failover goes on without these commands instead.
func (n *Node) checkReplicas(l look) {
	for _, entry := range n.record.Awaited() {
		if n.isBusyWith(entry.Address) {
			continue
		}
		n.poll(entry.Address, func(found *Status) {
			switch fault := n.gatherEvidence(entry, found, l, n.now).fault(); {
			case fault.IsZero(), fault.Code == state.AboutToStop: // it still echoes
			case n.forced == "":
				n.abandonCandidate(fmt.Errorf("the replica at %s %s", entry.Address, n.clause(fault)))
			case awaits[FinishCommands](n): // the permits have expired
				n.promote()
			}
		})
	}
}

// catchUpAll waits until the replicas in sync have all that the primary has now, unless the failover is forced.
func (n *Node) catchUpAll() {
	if n.forced != "" {
		n.promote()
		return
	}
	n.poll(n.entry.Address, func(primary *Status) {
		if err := primary.IsPrimaryOf(n.record); err != nil {
			n.abandonCandidate(err)
			return
		}
		n.primaryCounters = primary.Counters
		forAll(n.record.InSync(), func(_ int, entry state.Replica, done func()) {
			n.excuseHeld(entry.Address, primary, func() { n.catchUp(entry.Address, primary, done) })
		}, n.promote)
	})
}

// catchUp calls then once the replica at an address has got as far as a status of the primary. Otherwise, it ends the switchover.
func (n *Node) catchUp(address string, primary *Status, then func()) {
	n.ask(CatchUp{Replica: n.record.Replica(address), Primary: *primary, Within: CatchUpTime}, func(r Result) {
		if r.Err != nil {
			n.abandonCandidate(r.Err)
		} else {
			then()
		}
	})
}
