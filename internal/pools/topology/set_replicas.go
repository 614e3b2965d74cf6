package topology

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"ringmain/internal/pools/state"
)

// This file gives a node in use other servers. No key moves: new servers are attached, a primary that must leave hands its role over,
// and the servers that leave keep their data.

// setReplicas carries out a ListChange with the action SetReplicas.
func (c *Controller) setReplicas(step state.ListChange) error {
	slot := state.Find(c.list(), step.Name)
	if slot < 0 {
		return state.Refused(fmt.Sprintf("no server is called %q: ringmain servers lists the names", step.Name))
	}
	wanted := state.Listed{Address: cmp.Or(step.Address, c.servers[slot].Address), Replicas: step.Replicas}
	return c.restaff(slot, wanted, nil)
}

// reachReplicas gives each node that stays the servers that it has in a file. superseded is as in plannedMove.
func (c *Controller) reachReplicas(file []state.Listed, superseded func() bool) (err error) {
	for range 2 { // a server can go from one node to an earlier one
		err = nil
		for _, wanted := range file {
			if slot := state.FindNode(c.list(), wanted); slot >= 0 {
				err = cmp.Or(err, c.restaff(slot, wanted, superseded))
			}
		}
	}
	return err
}

// restaff gives the node in a slot the servers of wanted, of which it must have at least one.
func (c *Controller) restaff(slot int, wanted state.Listed, superseded func() bool) error {
	s := &c.servers[slot]
	if s.SameServers(wanted) {
		return nil
	}
	if err := c.mayRestaff(slot, wanted); err != nil {
		return err
	}
	c.move = &plannedMove{c: c, superseded: superseded} // so that requests wait
	defer func() { c.move = nil }()
	if err := c.listServers(slot, slices.Concat(s.Servers(), wanted.Servers())); err != nil {
		return err
	}
	n := c.nodeIn(slot)
	leaves := func(entry state.Replica) bool { return !wanted.Has(entry.Address) }
	if !wanted.Has(s.Address) || wanted.Replicas != "" && slices.ContainsFunc(n.record.InSync(), leaves) {
		if err := n.awaitCopy(wanted.Has); err != nil {
			return err
		}
	}
	if !wanted.Has(s.Address) {
		if err := n.handOverTo(wanted); err != nil {
			return err
		}
	}
	if err := n.dismiss(leaves); err != nil {
		return err
	}
	return c.listServers(slot, wanted.Servers())
}

// mayRestaff returns a Refusal if restaff cannot begin.
func (c *Controller) mayRestaff(slot int, wanted state.Listed) error {
	s := &c.servers[slot]
	switch {
	case c.nodes == nil || !c.isDurable():
		return state.Refused("only the nodes of a durable pool can have replicas")
	case s.state != up || s.isFailingOver():
		return state.Refused(fmt.Sprintf("node %q keeps its servers while it %s", s.Name, c.clause(slot)))
	case !s.Overlaps(wanted):
		return state.Refused(fmt.Sprintf("node %q would keep none of its servers: add the new ones first", s.Name))
	case len(wanted.Servers())+len(s.Servers()) > state.MaxReplicas:
		return state.Refused(fmt.Sprintf("node %q would have too many servers: replace them in several steps", s.Name))
	}
	for k, other := range c.list() {
		if k != slot && other.Name != "" && other.Overlaps(wanted) {
			return state.Refused(fmt.Sprintf("a new server of node %q still belongs to node %q: remove it there first", s.Name, other.Name))
		}
	}
	return nil
}

// listServers records the servers of a node in use. They must include the primary and all replicas that are not out.
func (c *Controller) listServers(slot int, addresses []string) error {
	s := &c.servers[slot]
	if s.state != up || s.isFailingOver() || !slices.Contains(addresses, s.Address) {
		return fmt.Errorf("node %q has failed or failed over meanwhile", s.Name)
	}
	replicas := state.NewAddresses(slices.DeleteFunc(addresses, func(address string) bool { return address == s.Address })...)
	if replicas == s.Replicas && s.replication() != nil {
		return nil
	}
	before := *s
	record := s.replication()
	s.Replicas = replicas
	c.epoch++
	switch n := c.nodeIn(slot); {
	case replicas == "":
		s.node = nil
	case record == nil:
		n.use(n.newRecord(s.runID))
	default:
		n.record = n.fitted(record, s.Address)
	}
	if err := c.writeMarker(slot, c.epoch); err != nil {
		s.Replicas = before.Replicas
		s.node = before.node
		if s.node != nil {
			s.node.record = record
		}
		if record != nil { // the marker may be stored, and must not look like a later record than this one
			s.node.change(func(r *state.Replication) { r.Serial++ })
		}
		return c.aboutNode(slot, err)
	}
	c.serve()
	c.publishStatus(slot)
	_ = c.markOthers(slot, c.epoch) // inspect tries again
	c.log(slot).Info("the node has other replicas", "replicas", s.Replicas.List())
	return nil
}

// copyTime limits how long a change waits for a replica to catch up. It is tried again later.
const copyTime = 10 * time.Minute

// awaitCopy tends the servers until each replica that counts is in sync or cannot be attached. It returns a Refusal if none is in sync
// then. A move must be in progress.
func (n *node) awaitCopy(counts func(address string) bool) error {
	c := n.c
	name := n.server().Name
	inUse := func() bool { return n.server().node == n && n.server().state == up }
	catchesUp := func(entry state.Replica) bool {
		return counts(entry.Address) && entry.State != state.ReplicaInSync && (entry.State != state.ReplicaOut || entry.Reason == notAttached)
	}
	giveUp := c.world.Now().Add(copyTime)
	err := c.move.tendUntil(func() bool {
		return !inUse() || !slices.ContainsFunc(n.record.Replicas, catchesUp) || c.world.Now().After(giveUp)
	})
	if err != nil {
		return err
	}
	if !inUse() {
		return fmt.Errorf("node %q has failed meanwhile", name)
	}
	if _, why := promotable(n.record, counts); why != "" {
		return state.Refused(fmt.Sprintf("node %q would have no replica in sync: %s", name, why))
	}
	return nil
}

// handOverTo makes one of the servers of wanted the primary.
func (n *node) handOverTo(wanted state.Listed) error {
	s := n.server()
	if s.isFailingOver() {
		return fmt.Errorf("node %q is just getting another primary", s.Name)
	}
	heir, err := n.chooseHeir(wanted.Has)
	if err != nil {
		return err
	}
	handover := newRequest(nil, false)
	n.handOver(heir, handover)
	if err := n.c.move.tendUntil(func() bool { return n.handover != handover }); err != nil {
		return err
	}
	return handover.err
}

// dismiss drops and detaches the replicas for which leaves returns true.
func (n *node) dismiss(leaves func(state.Replica) bool) error {
	const reason = "leaves the node"
	s := n.server()
	n.leaves = leaves
	defer func() { n.leaves = nil }()
	stays := func(entry state.Replica) bool { return leaves(entry) && entry.State != state.ReplicaOut }
	err := n.c.move.tendUntil(func() bool {
		if s.state != up || s.isFailingOver() || n.record.HasUnconfirmed() {
			return true
		}
		for _, entry := range n.record.ReplicasThat(stays) {
			n.drop(entry, reason)
		}
		return !slices.ContainsFunc(n.record.Replicas, stays)
	})
	switch {
	case err != nil:
		return err
	case s.state != up || s.isFailingOver() || slices.ContainsFunc(n.record.Replicas, stays):
		return state.Refused(fmt.Sprintf("node %q keeps its replicas until it is in use: ringmain servers %s shows what it waits for",
			s.Name, n.c.set.Pool))
	}
	// Errors do no harm: no write waits for these servers, and none is promoted.
	for _, entry := range n.record.ReplicasThat(leaves) {
		ask := n.at(entry.Address)
		if user, _ := ask.Setting("masteruser"); user == userOf(entry.Address) { // Ringmain has attached it, even if it is out now
			_ = ask.Do("REPLICAOF", "NO", "ONE")
		}
		_ = n.at(s.Address).Do("ACL", "DELUSER", userOf(entry.Address))
	}
	return nil
}

// awaitCopies waits until the nodes that join have their replicas, and returns a Refusal if one has none. It tends all servers
// meanwhile. If one fails, the attempt must end, or the move would leave its keys behind.
func (a *attempt) awaitCopies() error {
	a.states = a.c.states()
	for _, i := range a.joins {
		if n := a.c.nodeIn(i); n != nil {
			if err := n.awaitCopy(func(string) bool { return true }); err != nil {
				return cmp.Or(a.checkStates(), err)
			}
		}
	}
	return a.checkStates()
}

// awaitAllReplicas is node.awaitReplicas or awaitHeirs for all nodes in use.
func (c *Controller) awaitAllReplicas() error {
	for _, i := range c.inUse() {
		if err := cmp.Or(c.servers[i].node.awaitReplicas(), c.awaitHeirs(i)); err != nil {
			return c.aboutNode(i, err)
		}
	}
	return nil
}
