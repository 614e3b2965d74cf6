package topology

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"ringmain/internal/replication/replset"
	"ringmain/internal/state"
)

// This file carries out the ops with which a node changes the pool. Other nodes can commit a plan whenever one of them waits, so each
// leaves its slot in a state that may be published.

var (
	errNoPrimary = errors.New("it is not known to be the primary of its node")
	errStaysOut  = errors.New("the pool keeps the node out for now")
)

// runPoolOp carries out an op of a node for the pool. It has a share if needsShare demands one.
func (c *Controller) runPoolOp(ctx context.Context, n *node, op replset.Op, hasShare bool) (r replset.Result) {
	switch op := op.(type) {
	case replset.Keep:
		c.takeState(n, op.State)
	case replset.Publish:
		c.takeState(n, op.State)
		c.publishNode(n)
	case replset.Store:
		r.Err = c.storeState(ctx, n, op.State)
	case replset.TakeOut:
		c.takeState(n, op.State)
		if c.servers[n.slot].state == up {
			c.takeOut(n.slot, op.Why)
		} else {
			c.publishNode(n)
		}
	case replset.Install:
		c.install(n, op)
	case replset.Return:
		r.Err = errStaysOut
		if hasShare && (op.Promoted || c.mayReturnPrimary(n)) {
			r.Err = c.returnPrimary(n, op.State)
		}
	case replset.Spread:
		c.mon.Unlocked(func() { r.Effective, r.Err = c.nodes.world.Spread(ctx, n.slot, op.Through) })
	case replset.Guard:
		c.mon.Unlocked(func() { r.Err = c.nodes.world.Guard(ctx, n.slot) })
	case replset.FinishCommands:
		c.mon.Unlocked(func() { c.nodes.world.FinishCommands(ctx, n.slot) })
	default:
		panic(fmt.Sprintf("%T is no op for the pool", op))
	}
	return r
}

// takeState makes a state that of a node's slot. The next plan and the next markers have it.
func (c *Controller) takeState(n *node, st replset.State) {
	c.connectPrimary(n, st)
	c.listState(n, st)
}

// connectPrimary makes the calls for a node's slot go to the primary of a state.
func (c *Controller) connectPrimary(n *node, st replset.State) {
	s := &c.servers[n.slot]
	if s.Address == st.Primary {
		return
	}
	next := s.Listed
	next.Address, next.Replicas = st.Primary, st.Replicas
	s.killed = false
	c.world.Connect(n.slot, next)
	n.healthFrom = c.world.Now().Add(healthDelay)
}

// listState is takeState for a slot whose calls go to the primary already.
func (c *Controller) listState(n *node, st replset.State) {
	s := &c.servers[n.slot]
	known := c.known[c.member(n.slot)]
	delete(c.known, c.member(n.slot))
	s.Address, s.Replicas = st.Primary, st.Replicas
	if known {
		c.known[c.member(n.slot)] = true
	}
	c.epoch = max(c.epoch, st.Epoch)
	if s.state != up && s.replication != st.Record {
		s.retry = c.world.Now()
	}
	if s.state != up && !st.Waits.IsZero() {
		s.condition = st.Waits
	}
	if s.replication.Counts() {
		s.countedAt = c.world.Now()
	}
	s.replication = st.Record
}

// publishNode passes a node's slot on to all proxies, and to operators.
func (c *Controller) publishNode(n *node) {
	c.serve()
	c.publishStatus(n.slot)
}

// storeState writes a marker with a state to the primary of a node in use. The slot stays as it is.
func (c *Controller) storeState(ctx context.Context, n *node, st replset.State) error {
	s := &c.servers[n.slot]
	if s.state != up {
		return errStaysOut
	}
	if st.Replicas != s.Replicas { // the layout in this marker must be the latest
		c.epoch++
	}
	draft := *s
	draft.Replicas = st.Replicas
	draft.replication = st.Record
	return c.writeDraft(ctx, n.slot, draft)
}

// install publishes the term of a new primary. The slot is out from now on, until the node returns.
func (c *Controller) install(n *node, op replset.Install) {
	s := &c.servers[n.slot]
	if s.state == up && !op.Why.IsZero() {
		c.takeOut(n.slot, op.Why)
	}
	c.connectPrimary(n, op.State)
	if s.state == up {
		c.beginRecord(s)
		_ = c.killOthers(n.slot) // later, this would close the new connections of the held commands; the return tries again
		s.state, s.condition, s.since = unserved, state.Condition{Code: state.SwitchingOver}, c.world.Now()
	}
	c.listState(n, op.State)
	c.serve()
}

// mayReturnPrimary reports whether the pool lets a node that is out try to return now.
func (c *Controller) mayReturnPrimary(n *node) bool {
	s := &c.servers[n.slot]
	return s.mayReturn() && c.primaryDown(n).IsZero() && !c.world.Now().Before(s.retry)
}

// returnPrimary is bringBack for a node with a state. It needs no other server: a start asks the node's own for its primary.
func (c *Controller) returnPrimary(n *node, st replset.State) error {
	s := &c.servers[n.slot]
	s.retry = c.world.Now().Add(c.set.Interval) // the time of the next attempt, if this one fails
	emptied, err := c.tryPrimary(n, st)
	n.returns++
	if c.concludeReturn(n.slot, emptied, err) {
		return nil
	}
	return errors.New(cmp.Or(s.trouble, "it "+c.clause(n.slot)))
}

// tryPrimary is tryReturn for a node with a state. The slot stays out until the primary has confirmed its marker.
func (c *Controller) tryPrimary(n *node, st replset.State) (emptied string, err error) {
	i, s := n.slot, &c.servers[n.slot]
	before := *s
	runID, emptied, err := c.takeOverAgain(i, st.Record)
	if err != nil {
		return "", err
	}
	c.epoch++
	draft := *s
	draft.state = up
	draft.runID = runID
	draft.replication = st.Record
	if err := c.writeDraft(c.ctx, i, draft); err != nil {
		c.epoch++ // the server may have the marker
		s.restore(before)
		c.serve()
		return "", err
	}
	s.putInUse(runID, c.world.Now())
	c.listState(n, st)
	c.completeReturn(i)
	return emptied, nil
}

// checkPrimary returns an error unless the process with a run id may come into use in a slot, whose node has a record or none.
func (s *server) checkPrimary(record *state.Replication, runID string) error {
	if s.node != nil && (record == nil || record.Primary != runID || record.Candidate != "") {
		return errNoPrimary
	}
	return nil
}

// tellOut tells the node in a slot, if there is one, that the slot has gone out.
func (c *Controller) tellOut(slot int) {
	if n := c.servers[slot].node; n != nil {
		c.deliver(n, replset.TakenOut{})
	}
}

// isGoingOut reports whether the node in a slot that is still up has given its primary up, and only waits for a share.
func (s *server) isGoingOut() bool {
	return s.node != nil && s.node.begun && s.node.machine.Phase() == replset.Electing
}

// isHandingOver reports whether the record in a slot has a candidate. The pool then leaves the primary alone, because a write would put it
// ahead of its successor, and so cost it a full copy.
func (s *server) isHandingOver() bool { return s.replication != nil && s.replication.Candidate != "" }
