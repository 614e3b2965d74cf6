package replset

import (
	"fmt"

	"ringmain/internal/state"
)

// This file has the phase Starting. In it, the node makes no request to the pool, which reads Node.State after each Answer instead.

// locate holds an election that changes nothing on the servers. If the node must wait, it has no record.
func (n *Node) locate(e Locate) {
	n.entry = e.Entry
	n.foundReplica = false
	n.use(nil)
	n.elect(func(found outcome, b *ballot) {
		n.waits = state.Condition{}
		switch {
		case found.winner == nil:
			n.explainWait(found)
		case found.same:
			n.followPrimary(found.winner.Address)
		case found.lossless: // the primary cannot save, and has acknowledged nothing without the winner
			n.foundReplica = found.winner.IsReplica
			former := n.record.Primary
			n.beginTerm(found.winner, true, nil)
			n.change(func(r *state.Replication) { r.Former = former })
		default:
			n.foundReplica = found.winner.IsReplica
			n.beginTerm(found.winner, false, b)
		}
		n.emit(Answer{Ticket: e.Ticket})
	})
}

// NeedsPromotion reports whether Locate has chosen a server that is still a replica, so that Establish has work to do.
func (n *Node) NeedsPromotion() bool { return n.foundReplica }

func (n *Node) establish(ticket Ticket) {
	if !n.foundReplica {
		n.emit(Answer{Ticket: ticket})
		return
	}
	n.detach(n.entry.Address, func(found *Status) { n.emit(Answer{Ticket: ticket, Err: found.IsPrimaryOf(n.record)}) })
}

// join finds the primary of a node that is about to join a pool.
func (n *Node) join(ticket Ticket) {
	listed := n.entry
	n.elect(func(found outcome, b *ballot) {
		conclude := func() { n.emit(Answer{Ticket: ticket, Err: n.joinWith(found, b, listed)}) }
		copies := b.latestCopies(found)
		if copies == nil || !n.entry.SameServers(listed) {
			conclude()
			return
		}
		n.detach(copies.Address, func(detached *Status) {
			if !detached.answers() {
				n.emit(Answer{Ticket: ticket, Err: fmt.Errorf("the server at %s %s", copies.Address, n.clause(detached.trouble()))})
				return
			}
			found.winner = detached
			conclude()
		})
	})
}

// joinWith begins the first term of a joining node, or returns a state.Refusal. listed is its entry before the election.
func (n *Node) joinWith(found outcome, b *ballot, listed state.Listed) error {
	if found.winner == nil || found.winner.IsReplica || !n.entry.SameServers(listed) {
		problem := "has servers that belong to another node"
		if found.waits != "" {
			found.choice = nil // nobody can force a failover in a node that is not in the list
			problem = n.clause(found.condition())
		}
		refusal := state.Refusal{Reason: fmt.Sprintf("the new node %q %s. Check its servers with ringmain check --servers", n.view.Name, problem)}
		if found.waits == state.AwaitsServer {
			refusal.Unanswered = found.about.Err
		}
		return refusal
	}
	n.use(nil)
	n.beginTerm(found.winner, false, b)
	// The replicas may have copies from an earlier attempt, in which no client's write was acknowledged.
	n.record.History = givingUp(n.record, n.entry.Replicas.List())
	for k := range n.record.Replicas {
		n.record.Replicas[k].New = false
	}
	return nil
}

// latestCopies returns the server to promote in a joining node whose primary has failed in an earlier attempt, or nil. No client's write
// was acknowledged there, so it needs no proof that it has all. What becomes of its keys is decided when it joins.
func (b *ballot) latestCopies(found outcome) *Status {
	if found.winner != nil && !found.winner.IsReplica || b.silent(anyServer) != nil {
		return nil
	}
	best := b.furthest(anyServer)
	if best.Marker == nil || !best.Marker.HasOnlyCopies() && best.Marker.Phase != state.Switching {
		return nil
	}
	return best
}

// begin enters the phase that the published record calls for. It may be that of a coordinator that has ended in any phase.
func (n *Node) begin(e Begin) {
	n.entry = e.Entry
	n.inUse = e.InUse
	n.waits = state.Condition{}
	if e.Record != n.record {
		n.use(e.Record)
	}
	n.inherited, n.isByPredecessor = e.Record, e.IsByPredecessor
	n.published = n.State()
	switch hasCandidate := n.record != nil && n.record.Candidate != ""; {
	case hasCandidate && n.inUse:
		n.enter(Quiescing)
		n.quiesce()
	case hasCandidate:
		n.promote()
	case n.inUse:
		n.serve()
	default:
		n.enter(Electing)
		n.holdElection()
	}
}
