package replset

import (
	"log/slog"
	"time"

	"ringmain/internal/state"
)

// This file keeps up the write counter of a serving node, with which ballot.go orders the copies after a restart.

// counterWatch is what a node remembers about the counter on its primary.
type counterWatch struct {
	// check is the time of the next check.
	check time.Time
	// isRefused is set while the primary does not allow a counter.
	isRefused bool
	rights    rights
}

// awaitsCounter reports whether the node is about to get a counter that orders its copies.
func (n *Node) awaitsCounter() bool {
	return n.record.Counting != state.CountOrders && !n.counter.isRefused
}

// tendCounter takes the next step that the counter needs.
func (n *Node) tendCounter(primary *Status) {
	switch {
	case len(n.edits) > 0 || awaits[CheckCounter](n) || awaits[BeginCounter](n):
	case n.record.Counting == state.CountRaised && n.isEffective():
		n.commitCounting(state.CountOrders)
	case !n.now.Before(n.counter.check):
		n.checkCounter(primary)
	}
}

func (n *Node) commitCounting(next state.Counting) {
	if n.record.Counting != next {
		n.commit(edit{apply: func(r *state.Replication) { r.Counting = next }})
	}
}

func (n *Node) checkCounter(primary *Status) {
	n.counter.check = n.now.Add(reviewInterval)
	op := CheckCounter{Primary: n.entry.Address, HasRights: n.record.Counts() && n.counter.rights.holdFor(primary, n.now)}
	n.ask(op, func(r Result) {
		if !op.HasRights && r.Err == nil && r.Unfit.IsZero() {
			n.counter.rights = rights{primary.RunID, primary.ErrorReplies, n.now.Add(rightsTime)}
		}
		switch {
		case r.Err != nil: // the next check tries again
		case !r.Unfit.IsZero():
			n.endCounting(r.Unfit)
		case !n.record.Counts():
			n.beginCounter()
		case !r.Counts:
			// It has been evicted. Copies with the former counter must have an earlier record than those with the new one.
			n.commit(edit{apply: noChange, then: func(err error) {
				if err == nil {
					n.beginCounter()
				}
			}})
		}
	})
}

func (n *Node) beginCounter() {
	n.ask(BeginCounter{Primary: n.entry.Address, RunID: n.record.Primary}, func(r Result) {
		switch {
		case !r.Unfit.IsZero():
			n.endCounting(r.Unfit)
		case r.Err == nil && !n.record.Counts():
			n.counter.isRefused = false
			n.commitCounting(state.CountRaised)
		}
	})
}

// endCounting lets the node go on without a counter, because no write could be acknowledged otherwise.
func (n *Node) endCounting(why state.Condition) {
	if !n.counter.isRefused {
		n.log(slog.LevelWarn, "the node does not count its writes, so it may need an operator after all its servers have restarted",
			"reason", "its primary "+n.clause(why))
	}
	n.counter.isRefused = true
	n.commitCounting(state.NotCounted)
}
