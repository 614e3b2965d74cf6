package topology

import (
	"context"
	"fmt"
	"time"

	"ringmain/internal/replication/replset"
	"ringmain/internal/state"
	"ringmain/internal/state/advice"
	"ringmain/internal/state/traits"
)

// This file has what operators and the pool's tasks ask of a node with replicas.

// failOver gives a node another primary, and returns when that one is in use.
func (c *Controller) failOver(ctx context.Context, name string, order state.Failover) error {
	return c.orderNode(ctx, name, order.Force, func(t replset.Ticket) replset.Event { return replset.Order{Ticket: t, Failover: order} })
}

// rebuild gives the replica at an address a full copy, and returns when that has begun.
func (c *Controller) rebuild(ctx context.Context, name, address string) error {
	return c.orderNode(ctx, name, true, func(t replset.Ticket) replset.Event { return replset.Rebuild{Ticket: t, Address: address} })
}

// orderNode sends the event that newEvent makes to the node with a name, and returns its answer. forced is as for whenNodeIsReady.
func (c *Controller) orderNode(ctx context.Context, name string, forced bool, newEvent func(replset.Ticket) replset.Event) error {
	var answer *request
	err := c.whenNodeIsReady(ctx, name, forced, func(c *Controller) (err error) {
		answer, err = c.giveOrder(name, newEvent)
		return err
	})
	if err != nil {
		return err
	}
	if !c.awaitFinished(ctx, answer) {
		return ctx.Err()
	}
	return answer.err
}

// IdleFor is Idle for a failover of the node with a name.
func (c *Controller) IdleFor(ctx context.Context, name string, forced bool) error {
	return c.whenNodeIsReady(ctx, name, forced, func(*Controller) error { return nil })
}

// whenNodeIsReady is request for a failover. A switchover waits for earlier requests, but for no other node. A forced failover waits
// for nothing, once the pool has started.
func (c *Controller) whenNodeIsReady(ctx context.Context, name string, forced bool, f func(*Controller) error) error {
	if forced {
		if started, err := c.callIfStarted(f); started {
			return err
		}
	}
	r := newRequest(f, forced)
	r.node = name
	return c.await(ctx, r)
}

func (c *Controller) callIfStarted(f func(*Controller) error) (started bool, err error) {
	c.mon.Lock()
	defer c.mon.Unlock()
	switch {
	case !c.started:
		return false, nil
	case c.isStopping():
		return true, state.ErrStopping
	}
	return true, f(c)
}

// giveOrder passes an operator's order to the node with a name. The result is finished when the node has carried it out.
func (c *Controller) giveOrder(name string, newEvent func(replset.Ticket) replset.Event) (*request, error) {
	slot := state.Find(c.list(), name)
	if slot < 0 {
		return nil, state.Refused(fmt.Sprintf("no node is called %q: ringmain servers lists the names", name))
	}
	n := c.servers[slot].node
	if n == nil {
		return nil, state.Refused(fmt.Sprintf("node %q has no replica: add one to its entry in nodes", name))
	}
	if o := c.startup.obstacle.Load(); !c.started && o != nil && !o.YieldsToAdoption() { // the restart that it needs would forget the choice
		return nil, state.Refused("no primary can be chosen, because " + advice.Obstacle(advice.Subject{Pool: c.set.Pool}, *o))
	}
	if c.started && !n.begun {
		return nil, state.Refused(fmt.Sprintf("node %q has only just got its replicas: try again", name))
	}
	answer, _ := c.ask(n, newEvent)
	if !c.started { // the next attempt to start must find the choice made
		return answer, c.awaitAnswer(answer)
	}
	return answer, nil
}

// locateAll finds the primaries of all nodes with replicas, for a start. A node that must wait has no record afterwards.
func (c *Controller) locateAll() {
	answers := make([]*request, len(c.servers))
	identity := c.identity()
	for i := range c.servers {
		if n := c.nodeIn(i); n != nil {
			c.brief(n, identity)
			answers[i], _ = c.ask(n, func(t replset.Ticket) replset.Event { return replset.Locate{Ticket: t, Entry: c.servers[i].Listed} })
		}
	}
	reconnects := false
	for i, answer := range answers {
		if answer == nil || c.awaitAnswer(answer) != nil {
			continue
		}
		s := &c.servers[i]
		s.state = unserved // an earlier attempt may have got further
		c.takeState(s.node, s.node.machine.State())
		if s.node.machine.NeedsPromotion() { // the health checks take a replica for down, and calls would fail until it is promoted
			c.world.Connect(i, s.Listed)
			reconnects = true
		}
		if s.replication != nil {
			s.node.healthFrom = c.world.Now().Add(healthDelay)
		}
	}
	if reconnects { // a call fails while the former connection is being closed
		c.mon.Sleep(c.context(), c.set.Pace.Clock()+closeTime)
	}
}

// closeTime is enough for an event loop to close a connection.
const closeTime = 10 * time.Millisecond

// establish completes locateAll for a slot whose server belongs to this pool.
func (c *Controller) establish(slot int) error {
	n := c.servers[slot].node
	if n == nil {
		return nil
	}
	answer, _ := c.ask(n, func(t replset.Ticket) replset.Event { return replset.Establish{Ticket: t} })
	err := c.awaitAnswer(answer)
	c.takeState(n, n.machine.State())
	return err
}

// locateNew finds the primary of a node that is about to join in an empty slot, which stays empty. It returns the content for the
// slot, with only the entry if the node has no replicas.
func (c *Controller) locateNew(slot int, new state.Listed) (server, error) {
	c.servers[slot] = server{Listed: new, state: unserved}
	n := c.nodeIn(slot)
	if n != nil {
		c.brief(n, c.identity())
	}
	found := c.servers[slot]
	c.servers[slot] = server{state: unserved}
	if n == nil {
		return found, nil
	}
	answer, _ := c.ask(n, func(t replset.Ticket) replset.Event { return replset.Join{Ticket: t} })
	if err := c.awaitAnswer(answer); err != nil {
		c.stopNode(n, err)
		return server{}, err
	}
	st := n.machine.State()
	c.epoch = max(c.epoch, st.Epoch)
	found.Address, found.Replicas, found.replication = st.Primary, st.Replicas, st.Record
	if st.Primary != new.Address {
		n.healthFrom = c.world.Now().Add(healthDelay)
	}
	return found, nil
}

// returnTime is how long a request waits for a node to try to return. That needs an election, in which silent servers time out.
const returnTime = 5 * time.Second

// putBack is bringBack for any slot. Only a node returns its own, so the turn ends in between.
func (c *Controller) putBack(i int) bool {
	s := &c.servers[i]
	n := s.node
	if n == nil {
		return c.bringBack(i)
	}
	s.retry = c.world.Now()
	returns, giveUp := n.returns, c.world.Now().Add(returnTime)
	for s.state != up && n.returns == returns && n.stopped == nil && !c.isStopping() && c.world.Now().Before(giveUp) {
		c.pause(poll)
	}
	return s.state == up
}

// awaitReplicas returns nil once each awaited replica of the server in a slot has all that this has now.
func (c *Controller) awaitReplicas(i int) error {
	address, record := c.servers[i].Address, c.servers[i].replication
	if record == nil {
		return nil
	}
	return c.world.try(func(ctx context.Context) error { return c.nodes.servers.AwaitReplicas(ctx, address, record) })
}

// copyTraits returns the traits of the primary in a slot and of the replicas that get its writes, for a copier.
func (c *Controller) copyTraits(i int) (primary traits.Traits, replicas []traits.Server) {
	s := &c.servers[i]
	if s.node == nil || s.state != up {
		return traits.Traits{}, nil
	}
	known := func(address string) traits.Traits {
		found := s.node.machine.Traits(address)
		if found.RunID == "" {
			_ = c.world.try(func(ctx context.Context) error { // its audit shows if an unknown replica skips a copy
				found = c.nodes.servers.Do(ctx, replset.ReadTraits{Address: address}).Traits
				return nil
			})
		}
		return found
	}
	for _, entry := range s.replication.ReplicasThat(func(entry state.Replica) bool { return entry.State != state.ReplicaOut }) {
		replicas = append(replicas, traits.Server{Address: entry.Address, Traits: known(entry.Address)})
	}
	return known(s.Address), replicas
}
