package topology

import "ringmain/internal/pools/state"

// declare tells the world the present layout, for its next call of Announce or Serve.
func (c *Controller) declare() {
	if c.lists != nil {
		c.lists.Declare(state.Declaration{Layout: c.layout(), Copies: c.phase() != state.Settled, Intent: c.intent, ID: c.id, Epoch: c.epoch})
	}
}

// announce announces the present layout and view, see Lists.Announce.
func (c *Controller) announce() error {
	c.declare()
	return c.lists.Announce(c.serverUses(), c.view())
}
