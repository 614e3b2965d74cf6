package replset

import (
	"errors"
	"fmt"
	"slices"

	"ringmain/internal/state"
)

// This file gives a serving node other replicas.

// ErrWithdrawn is the answer to a SetReplicas after Withdraw.
var ErrWithdrawn = errors.New("the change of the replicas is withdrawn")

// relisting is a SetReplicas in progress. final is set once all replicas that leave are out.
type relisting struct {
	SetReplicas
	final bool
}

func (n *Node) setReplicas(e SetReplicas) {
	if n.phase != Serving || n.relisting != nil || slices.Contains(e.Replicas.List(), n.entry.Address) {
		n.emit(Answer{Ticket: e.Ticket, Err: fmt.Errorf("node %q has failed or failed over meanwhile", n.view.Name)})
		return
	}
	n.relisting = &relisting{SetReplicas: e}
	n.continueRelisting()
}

// leaves reports whether a replica is about to leave the node. It is then dropped, and not attached again.
func (n *Node) leaves(entry state.Replica) bool {
	return n.relisting != nil && !slices.Contains(n.relisting.Replicas.List(), entry.Address)
}

// continueRelisting detaches the replicas that leave, once they are out, and then stores the new list.
func (n *Node) continueRelisting() {
	if n.relisting == nil || n.relisting.final {
		return
	}
	leaving := n.record.ReplicasThat(n.leaves)
	if slices.ContainsFunc(leaving, func(entry state.Replica) bool { return entry.State != state.ReplicaOut || n.isBusyWith(entry.Address) }) {
		if n.record.HasUnconfirmed() {
			n.abandonRelisting()
		}
		return
	}
	n.relisting.final = true
	forAll(leaving, func(_ int, entry state.Replica, done func()) {
		// An error does no harm: no write waits for this server, and it is not promoted.
		n.ask(Release{Replica: entry.Address, Primary: n.entry.Address}, func(Result) { done() })
	}, n.storeReplicas)
}

func (n *Node) storeReplicas() {
	entry := n.entry
	entry.Replicas = n.relisting.Replicas
	n.commit(edit{entry: &entry, apply: func(r *state.Replication) { fit(r, entry.Replicas) }, then: func(err error) {
		if err != nil {
			err = fmt.Errorf("node %q: %w", n.view.Name, err)
		}
		n.endRelisting(err)
		n.abandonRebuilds()
		if n.entry.Replicas == "" {
			n.enter(Retired)
		}
	}})
}

func (n *Node) endRelisting(err error) {
	n.emit(Answer{Ticket: n.relisting.Ticket, Err: err})
	n.relisting = nil
}

// abandonRelisting ends a SetReplicas, if there is one, because the node does not serve.
func (n *Node) abandonRelisting() {
	if n.relisting != nil {
		n.endRelisting(n.refusal("keeps its replicas until it is in use: ringmain servers %s shows what it waits for", n.view.Pool))
	}
}

func (n *Node) withdraw(ticket Ticket) {
	if n.relisting != nil && n.relisting.Ticket == ticket && !n.relisting.final {
		n.endRelisting(ErrWithdrawn)
	}
}
