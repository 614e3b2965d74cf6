package topology

import (
	"context"
	"slices"

	"ringmain/internal/pace"
	"ringmain/internal/state"
)

// This file passes the state of the pool on to the proxies.

// commits counts the calls of World.Serve that have begun, and those that have ended.
type commits struct {
	begun, ended int
	// hurry ends the context of the call in progress. It is nil if there is none, or it has been hurried.
	hurry context.CancelFunc
}

// serve makes every event loop use the present state. Plans are committed one at a time, and all who wait meanwhile share the next one.
// The caller must have a turn or a share.
func (c *Controller) serve() {
	c.recorder.prepare()
	needed := c.commits.begun + 1
	if c.awaitCommit(needed); c.commits.ended < needed {
		c.commit()
	}
	if c.turns.isHeld() { // a node must not wait for the servers of others
		c.agreement.awaitPlan()
	}
}

// awaitCommit waits until the commit with a number has ended, or none is in progress. If clients wait for any node meanwhile, it hurries
// the commits.
func (c *Controller) awaitCommit(number int) {
	isOver := func() bool { return c.commits.ended >= number || c.commits.ended == c.commits.begun }
	isUrgent := func(s server) bool { return s.node != nil && c.isUrgent(s.node) }
	mustHurry := func() bool { return c.commits.hurry != nil && slices.ContainsFunc(c.servers, isUrgent) }
	for !isOver() {
		if mustHurry() {
			c.commits.hurry()
			c.commits.hurry = nil
		}
		c.mon.Await(context.Background(), pace.Never, func() bool { return isOver() || mustHurry() })
	}
}

func (c *Controller) commit() {
	hurry, cancel := context.WithCancel(c.context())
	defer cancel()
	c.commits.begun++
	c.commits.hurry = cancel
	c.mon.Changed()
	c.declare()
	c.world.Serve(hurry, c.view(), c.serverUses())
	c.commits.hurry = nil
	c.commits.ended++
	c.mon.Changed()
}

// declare tells the world the present layout, for its next call of Announce or Serve.
func (c *Controller) declare() {
	if lists := c.world.lists; lists != nil {
		lists.Declare(state.Declaration{
			Layout: c.layout(), Copies: c.phase() != state.Settled, Intent: c.intent, ID: c.id, Epoch: c.epoch,
			Backups: c.ownBackups(), Routes: c.routes.history, DeletesOutdated: c.routes.isDeleting, Rosters: c.rosters,
		})
	}
}

// announce announces the present layout and view, see Lists.Announce.
func (c *Controller) announce() error {
	c.declare()
	return c.world.Announce(c.serverUses(), c.view())
}
