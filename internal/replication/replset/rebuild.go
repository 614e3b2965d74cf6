package replset

import (
	"slices"

	"ringmain/internal/state"
)

// This file gives a replica a full copy on an operator's word. The primary only sends it.

// rebuild is a Rebuild in progress. It is only for the process with runID, which is "" until that has answered.
type rebuild struct {
	Rebuild
	runID string
}

func (n *Node) takeRebuild(e Rebuild) {
	refuse := func(err error) { n.emit(Answer{Ticket: e.Ticket, Err: err}) }
	switch {
	case n.phase != Serving:
		refuse(n.notInUse())
	case n.record.Replica(e.Address).State == "":
		refuse(n.refusal("has no replica at %s. Its primary is at %s", e.Address, n.entry.Address))
	case n.record.HasUnconfirmed():
		refuse(n.refusal("waits for a replica that may have later data than its primary: see ringmain status"))
	case n.rebuildOf(e.Address) != nil:
		refuse(n.refusal("is already rebuilding its replica at %s", e.Address))
	default:
		n.rebuilds = append(n.rebuilds, rebuild{Rebuild: e})
		n.poll(e.Address, func(found *Status) {
			switch pending := n.rebuildOf(e.Address); {
			case pending == nil:
			case !found.answers():
				n.endRebuild(n.because(state.Replica{Address: e.Address, State: state.ReplicaOut}, found.trouble()))
			default:
				pending.runID = found.RunID
				n.watchOf(e.Address).retry = n.now
			}
		})
	}
}

// rebuildOf returns the rebuild of the replica at an address, or nil.
func (n *Node) rebuildOf(address string) *rebuild {
	if k := slices.IndexFunc(n.rebuilds, func(r rebuild) bool { return r.Address == address }); k >= 0 {
		return &n.rebuilds[k]
	}
	return nil
}

// processToRebuild returns the run id of the process at an address whose data an operator has given up, or "".
func (n *Node) processToRebuild(address string) string {
	if pending := n.rebuildOf(address); pending != nil {
		return pending.runID
	}
	return ""
}

// endRebuild answers the rebuild of a replica, if there is one, by the entry that an attempt to attach it has left.
func (n *Node) endRebuild(entry state.Replica) {
	pending := n.rebuildOf(entry.Address)
	if pending == nil {
		return
	}
	answer := Answer{Ticket: pending.Ticket}
	if entry.State == state.ReplicaOut {
		answer.Err = n.refusal("cannot rebuild its replica at %s: it %s", entry.Address, entry.Reason)
	}
	n.emit(answer)
	n.rebuilds = slices.DeleteFunc(n.rebuilds, func(r rebuild) bool { return r.Address == entry.Address })
}

// abandonRebuilds ends all rebuilds, because the operator has decided with another primary in mind.
func (n *Node) abandonRebuilds() {
	for _, pending := range n.rebuilds {
		n.emit(Answer{Ticket: pending.Ticket, Err: n.refusal("has failed or changed meanwhile: see ringmain status before you try again")})
	}
	n.rebuilds = nil
}

// yieldsToRebuild reports whether an objection to a full copy is only about writes that the replica alone may have.
func yieldsToRebuild(why state.Condition) bool {
	return why.Code == state.Diverged || why.Code == state.DivergedWithGap || why.Code == state.HasLaterTerm
}
