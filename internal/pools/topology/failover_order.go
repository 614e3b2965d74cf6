package topology

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"ringmain/internal/pools/advice"
	"ringmain/internal/pools/state"
	"ringmain/internal/pools/traits"
)

// This file checks and begins the failovers that are planned or forced. failover.go carries them out.

// failOver gives a node another primary, and returns when that one is in use.
func (c *Controller) failOver(ctx context.Context, name string, order state.Failover, wake func()) error {
	handover := newRequest(nil, false)
	begin := newRequest(func(c *Controller) error {
		slot := state.Find(c.list(), name)
		if slot < 0 {
			return state.Refused(fmt.Sprintf("no node is called %q: ringmain servers lists the names", name))
		}
		n := c.nodeIn(slot)
		if n == nil {
			return state.Refused(fmt.Sprintf("node %q has no replica: add one to its entry in nodes", name))
		}
		return n.obey(order, handover)
	}, order.Force)
	if err := c.await(ctx, wake, begin); err != nil {
		return err
	}
	if !c.awaitClosed(ctx, handover.done) {
		return ctx.Err()
	}
	return handover.err
}

// obey begins the failover that an operator has ordered. Unless it returns an error, handover is finished in the end.
func (n *node) obey(order state.Failover, handover *request) error {
	s := n.server()
	for _, address := range []string{order.From, order.To} {
		if address != "" && !s.Has(address) {
			return state.Refused(fmt.Sprintf("node %q has no server at %s, only at %s", s.Name, address, strings.Join(s.Servers(), ", ")))
		}
	}
	isReplaced := order.From != "" && order.From != s.Address
	switch {
	case s.isFailingOver():
		return state.Refused(fmt.Sprintf("node %q is just getting another primary: try again", s.Name))
	case order.Force && !isReplaced:
		return n.force(order.To, handover)
	case s.state != up:
		return state.Refused(fmt.Sprintf("node %q is not in use: it %s", s.Name, n.c.clause(n.slot)))
	case order.To == s.Address, isReplaced:
		handover.finish(nil)
		return nil
	}
	heir, err := n.chooseHeir(func(address string) bool { return order.To == "" || address == order.To })
	if err != nil {
		return err
	}
	n.handOver(heir, handover)
	return nil
}

// chooseHeir returns the address of the best replica in sync for which may returns true, or a Refusal. It only chooses one that serves
// as well as the primary.
func (n *node) chooseHeir(may func(address string) bool) (string, error) {
	s := n.server()
	addresses, why := promotable(n.record, may)
	if why != "" {
		return "", state.Refused(fmt.Sprintf("node %q has no replica in sync to take over: %s", s.Name, why))
	}
	primary, _ := n.readTraits(s.Address) // the failover itself finds out whether the servers answer
	n.noteMemory(primary.Memory)
	primary.Memory = n.record.Memory
	var candidates []traits.Server
	var harms []string
	for _, address := range addresses {
		own, _ := n.readTraits(address)
		if harm := traits.HarmOf(own, primary); harm != traits.NoHarm {
			harms = append(harms, "the server at "+address+" "+harm.Explain(own))
		} else {
			candidates = append(candidates, traits.Server{Address: address, Traits: own})
		}
	}
	if len(candidates) == 0 {
		return "", state.Refused(fmt.Sprintf("node %q keeps its primary: %s", s.Name, strings.Join(harms, "; ")))
	}
	return bestCandidates(n.record, candidates, primary)[0], nil
}

// promotable returns the addresses of the replicas in sync, without a gap, for which counts returns true, or else says why there is none.
func promotable(r *state.Replication, counts func(address string) bool) (addresses []string, why string) {
	var reasons []string
	for _, entry := range r.ReplicasThat(func(entry state.Replica) bool { return counts(entry.Address) }) {
		if entry.State == state.ReplicaInSync && entry.Audit.Gap == state.NoGap && !r.HasUnconfirmed() {
			addresses = append(addresses, entry.Address)
		}
		reasons = append(reasons, "the server at "+entry.Address+" "+cmp.Or(entry.Reason, entry.Audit.Gap.Clause(), "is still catching up"))
	}
	if len(addresses) > 0 {
		return addresses, ""
	}
	return nil, cmp.Or(strings.Join(reasons, "; "), "try again in a moment")
}

// handOver begins a planned failover.
func (n *node) handOver(heir string, handover *request) {
	n.handover = handover
	n.change(func(r *state.Replication) {
		r.Candidate = heir
		r.Held = true
	})
	n.publish()
	n.log().Info("a replica becomes the primary, as planned", "replica", heir)
	n.due = n.c.world.Now()
}

// force makes the server at an address the primary on the operator's word. The data of all others may be replaced then.
func (n *node) force(address string, handover *request) error {
	c := n.c
	s := n.server()
	if address == "" {
		return state.Refused("--force needs --to with the address of the server whose data is to be used")
	}
	if found := examineServer(n.at(address), address); !found.answers() {
		return state.Refused(fmt.Sprintf("the server at %s %s: bring it back, or choose another", address, found.trouble()))
	}
	if err := n.checkMayStart(); err != nil {
		return err
	}
	n.log().Warn("an operator chooses the primary, and accepts lost writes", "primary", address)
	n.forced = address
	n.due = n.c.world.Now()
	switch {
	case !c.started: // the next attempt to start obeys
		handover.finish(nil)
	case s.state != up:
		// The heir is named at once. Until it is, the node could come back with another primary, and overwrite the chosen data.
		n.handover = handover
		if s.Weight > 0 {
			n.replacePrimary()
		}
		if !s.isFailingOver() {
			n.answer(state.Refused(fmt.Sprintf("node %q is not in use: it %s", s.Name, c.clause(n.slot))))
		}
	case n.record == nil:
		n.forced = ""
		return state.Refused(fmt.Sprintf("node %q has only just got its replicas: try again", s.Name))
	default:
		for _, found := range n.survey() { // the new term must be the latest
			if found.marker != nil && n.owns(found.marker) {
				c.epoch = max(c.epoch, found.marker.Epoch)
			}
		}
		n.handOver(address, handover)
	}
	return nil
}

// checkMayStart returns a Refusal if the start waits for something that a forced failover does not overcome. The restart that is
// needed then would forget the operator's choice.
func (n *node) checkMayStart() error {
	c := n.c
	if c.started {
		return nil
	}
	if o := c.startup.obstacle.Load(); o != nil && !o.YieldsToAdoption() {
		return state.Refused("no primary can be chosen, because " + advice.Obstacle(advice.Subject{Pool: c.set.Pool}, *o))
	}
	if problem := n.disown(n.survey()); problem != "" {
		return state.Refused(fmt.Sprintf("node %q %s", n.server().Name, problem))
	}
	return nil
}
