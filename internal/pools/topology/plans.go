package topology

import (
	"context"

	"ringmain/internal/pools/pace"
	"ringmain/internal/pools/state"
)

// This file passes the state of the pool on to the proxies.

// commits counts the calls of World.Serve that have begun, and those that have ended.
type commits struct {
	begun, ended int
	// hurry tells the latest call that another one waits.
	hurry context.CancelFunc
}

// serve makes every event loop use the present state. Plans are committed one at a time, and all who wait meanwhile share the next one.
// The caller must have a turn or a share.
func (c *Controller) serve() {
	c.recorder.prepare()
	needed := c.commits.begun + 1
	if c.commits.ended < c.commits.begun {
		c.commits.hurry()
	}
	c.mon.Await(context.Background(), pace.Never, func() bool { return c.commits.ended >= needed || c.commits.ended == c.commits.begun })
	if c.commits.ended < needed {
		c.commits.begun++
		c.declare()
		var hurry context.Context
		hurry, c.commits.hurry = context.WithCancel(c.context())
		c.world.Serve(hurry, c.view(), c.serverUses())
		c.commits.hurry()
		c.commits.ended++
		c.mon.Changed()
	}
	if c.turns.isHeld() { // a node must not wait for the servers of others
		c.agreement.awaitPlan()
	}
}

// declare tells the world the present layout, for its next call of Announce or Serve.
func (c *Controller) declare() {
	if lists := c.world.lists; lists != nil {
		lists.Declare(state.Declaration{Layout: c.layout(), Copies: c.phase() != state.Settled, Intent: c.intent, ID: c.id, Epoch: c.epoch})
	}
}

// announce announces the present layout and view, see Lists.Announce.
func (c *Controller) announce() error {
	c.declare()
	return c.world.Announce(c.serverUses(), c.view())
}
