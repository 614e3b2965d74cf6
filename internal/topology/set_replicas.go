package topology

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"ringmain/internal/replication/replset"
	"ringmain/internal/state"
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
	c.move = &plannedMove{c: c, superseded: superseded} // so that it can wait, and be superseded
	defer func() { c.move = nil }()
	if err := c.listServers(slot, slices.Concat(s.Servers(), wanted.Servers())); err != nil {
		return err
	}
	leaves := func(entry state.Replica) bool { return !wanted.Has(entry.Address) }
	if !wanted.Has(s.Address) || wanted.Replicas != "" && slices.ContainsFunc(s.replication.InSync(), leaves) {
		if err := c.awaitCopy(slot, wanted.Has); err != nil {
			return err
		}
	}
	if !wanted.Has(s.Address) {
		order := func(t replset.Ticket) replset.Event { return replset.Order{Ticket: t, Among: wanted.Servers()} }
		if err := c.askAndWait(s.node, order); err != nil {
			return err
		}
	}
	return c.listServers(slot, wanted.Servers())
}

// askAndWait sends the event that newEvent makes to a node, and waits for its answer. A move must be in progress.
func (c *Controller) askAndWait(n *node, newEvent func(replset.Ticket) replset.Event) error {
	answer, ticket := c.ask(n, newEvent)
	if err := c.move.await(answer.isFinished); err != nil {
		c.deliver(n, replset.Withdraw{Ticket: ticket})
		return err
	}
	return answer.err
}

// mayRestaff returns a Refusal if restaff cannot begin.
func (c *Controller) mayRestaff(slot int, wanted state.Listed) error {
	s := &c.servers[slot]
	switch {
	case c.nodes.world == nil || !c.isDurable():
		return state.Refused("only the nodes of a durable pool can have replicas")
	case s.state != up || s.isHandingOver():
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
	named, _ := c.keepSetting()
	return CheckKeptReplicas(s.Listed, wanted, named)
}

// listServers gives a node in use the servers at some addresses, which must include its primary. A move must be in progress.
func (c *Controller) listServers(slot int, addresses []string) (err error) {
	s := &c.servers[slot]
	if s.state != up || s.isHandingOver() || !slices.Contains(addresses, s.Address) {
		return fmt.Errorf("node %q has failed or failed over meanwhile", s.Name)
	}
	replicas := state.NewAddresses(slices.DeleteFunc(addresses, func(address string) bool { return address == s.Address })...)
	switch n := s.node; {
	case replicas == s.Replicas && s.replication != nil:
		return nil
	case n == nil:
		err = c.listFirstReplicas(slot, replicas)
	default:
		c.epoch++ // so that the other nodes' markers are older than the plan until they have the new list
		err = c.askAndWait(n, func(t replset.Ticket) replset.Event { return replset.SetReplicas{Ticket: t, Replicas: replicas} })
	}
	if err != nil {
		return err
	}
	_ = c.markOthers(slot, c.epoch) // inspect tries again
	c.log(slot).Info("the node has other replicas", "replicas", s.Replicas.List())
	return nil
}

// listFirstReplicas makes a server in use the primary of a node, which begins when the turn ends.
func (c *Controller) listFirstReplicas(slot int, replicas state.Addresses) error {
	s := &c.servers[slot]
	c.epoch++
	var policy replset.View
	policy.MinCopies, policy.Readable = c.set.Copies.Policy()
	draft := *s
	draft.Replicas = replicas
	draft.replication = replset.FirstRecord(c.epoch, s.runID, replicas, policy)
	if err := c.writeDraft(c.context(), slot, draft); err != nil {
		return c.aboutNode(slot, err)
	}
	s.Replicas, s.replication = draft.Replicas, draft.replication
	c.publishNode(c.nodeIn(slot))
	return nil
}

// copyTime limits how long a change waits for a replica that neither gets a full copy nor saves it. It is tried again later.
const copyTime = 10 * time.Minute

// setbackTime is how long a change waits for further attempts to attach the only replicas, after the first has failed.
const setbackTime = 5 * time.Second

// mayPass reports whether a replica is out for a reason that one slow answer or broken connection can have caused.
func mayPass(why state.Condition) bool {
	return slices.Contains([]state.Code{state.NoAnswer, state.AttachFailed, state.LinkLost, state.Lagging, state.Loading}, why.Code)
}

// awaitCopy waits until each replica in a slot that counts is in sync and on disk, or cannot be attached. It returns a Refusal if
// none is in sync then. A move must be in progress.
func (c *Controller) awaitCopy(slot int, counts func(address string) bool) error {
	s := &c.servers[slot]
	n, name := s.node, s.Name
	inUse := func() bool { return s.node == n && s.state == up }
	catchesUp := func(entry state.Replica) bool {
		isTried := entry.State == state.ReplicaOut && entry.Condition.Code != state.NotAttached
		isReady := entry.State == state.ReplicaInSync && !s.replication.IsUnsaved(entry.Address) && !c.needsRewrite(entry.Address)
		return counts(entry.Address) && !isReady && !isTried
	}
	giveUp := c.world.Now().Add(copyTime)
	copies := func(entry state.Replica) bool {
		return counts(entry.Address) && (entry.State == state.ReplicaJoining || s.replication.IsUnsaved(entry.Address))
	}
	var firstSetback time.Time
	awaitsAttempt := func() bool {
		isInDoubt := func(entry state.Replica) bool { return counts(entry.Address) && mayPass(entry.Condition) }
		if ready, _ := replset.Promotable(s.replication, c.set.Copies.Refusals(), counts); len(ready) > 0 || len(s.replication.ReplicasThat(isInDoubt)) == 0 {
			return false
		}
		if firstSetback.IsZero() {
			firstSetback = c.world.Now()
		}
		return c.world.Now().Sub(firstSetback) < setbackTime
	}
	err := c.move.await(func() bool {
		if len(s.replication.ReplicasThat(copies)) > 0 {
			giveUp = c.world.Now().Add(copyTime)
		}
		return !inUse() || len(s.replication.ReplicasThat(catchesUp)) == 0 && !awaitsAttempt() || c.world.Now().After(giveUp)
	})
	if err != nil {
		return err
	}
	if !inUse() {
		return fmt.Errorf("node %q has failed meanwhile", name)
	}
	if addresses, why := replset.Promotable(s.replication, c.set.Copies.Refusals(), counts); len(addresses) == 0 {
		return state.Refused(fmt.Sprintf("node %q would have no replica in sync: %s", name, why))
	}
	return nil
}

// awaitCopies waits until the nodes that join have their replicas, and returns a Refusal if one has none. If a server
// fails meanwhile, the attempt must end, or the move would leave its keys behind.
func (a *attempt) awaitCopies() error {
	a.states = a.c.states()
	for _, i := range a.joins {
		if a.c.servers[i].node != nil {
			if err := a.c.awaitCopy(i, func(string) bool { return true }); err != nil {
				return cmp.Or(a.checkStates(), err)
			}
		}
	}
	return a.checkStates()
}

// awaitAllReplicas is awaitReplicas or awaitHeirs for all nodes in use.
func (c *Controller) awaitAllReplicas() error {
	hasNone := func(i int) bool { return c.servers[i].replication == nil && !c.hasSentinels(i) }
	return c.together(slices.DeleteFunc(c.inUse(), hasNone), func(i int) error {
		if err := cmp.Or(c.awaitReplicas(i), c.awaitHeirs(i)); err != nil {
			return c.aboutNode(i, err)
		}
		return nil
	})
}
