package replset

import (
	"time"

	"ringmain/internal/state"
)

// This file gives time to a replica that is still receiving, if its drop would fail all writes. The gate in package backend has the same
// limits for the replies that wait.

const (
	// minRate is the rate in bytes per second from which a transfer adds no lag.
	minRate = 64 << 10
	// maxExcuse bounds the wait for a replica that is slower than the writes.
	maxExcuse = time.Minute
)

// creditTransfer credits what a replica has read since its last poll, and returns evidence.excused. Time cannot be saved up, so a transfer that
// stops is dropped after maxLag.
func (n *Node) creditTransfer(e *evidence) time.Duration {
	w := n.watchOf(e.entry.Address)
	if e.found.follows(e.primary) {
		if w.read > 0 && e.found.ReadOffset > w.read {
			w.earned = min(w.earned+time.Duration(e.found.ReadOffset-w.read)*(time.Second/minRate), e.behindFor, maxExcuse)
		}
		w.read = e.found.ReadOffset
	}
	if n.phase != Serving || !n.cannotSpare(e.entry) { // a switchover holds all commands, so it does not wait
		return 0
	}
	return min(w.earned, e.behindFor)
}

// cannotSpare reports whether min_copies needs a replica. Others that are behind do not count, because they may be dropped, too.
func (n *Node) cannotSpare(entry state.Replica) bool {
	copies := 1
	for _, other := range n.record.InSync() {
		if w := n.watchOf(other.Address); other.Address != entry.Address && (w.since.IsZero() || n.now.Sub(w.known) <= joinLag) {
			copies++
		}
	}
	return entry.State == state.ReplicaInSync && copies < n.record.MinCopies
}
