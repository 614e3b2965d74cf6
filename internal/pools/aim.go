package pools

import (
	"slices"

	"ringmain/internal/config"
	"ringmain/internal/pools/copies"
	"ringmain/internal/topology/rerouting"
)

// A reload that only changes the layout of a sole proxy's pool is checked like any new version of the pool. But then the present
// version stays, and its controller gets the new layout as its goal. So no command waits before the switch.

// keepControllers takes the pools out of c.made that only need a new goal, and notes them in c.aimed. The checks must have passed.
func (c *Change) keepControllers() {
	for _, p := range c.replaced() {
		sole, ok := p.rerouter.(*rerouting.Sole)
		if ok && c.onlyNeedsGoal(p) && sole.CanAim(c.Next.Pools[p.name]) {
			delete(c.made, p.name)
			c.aimed = append(c.aimed, p)
		}
	}
}

// onlyNeedsGoal reports whether an ordinary move takes a pool to the new configuration. A forced reload and a server at a new address
// bring data into the pool, which only a starting controller judges.
func (c *Change) onlyNeedsGoal(p *pool) bool {
	if c.forced || !c.from.Config.ChangesOnlyLayout(c.Next, p.name) {
		return false
	}
	for _, n := range c.Next.Pools[p.name].Nodes {
		if c.Moved[copies.Node{Pool: p.name, Name: n.Name}] {
			return false
		}
	}
	// A move to the present file takes a moment to end, and must not touch a server that others get.
	return !slices.ContainsFunc(p.Config().Nodes, func(n config.Node) bool {
		return slices.ContainsFunc(n.Servers(), func(address string) bool { return c.usedBesides(p.name, address) })
	})
}

// usedBesides reports whether a quorum or another pool of the new configuration lists an address.
func (c *Change) usedBesides(pool, address string) bool {
	for name, other := range c.Next.Pools {
		if name != pool && other.Lists(address) {
			return true
		}
	}
	for _, q := range c.Next.Quorums {
		if slices.Contains(q.Nodes, address) {
			return true
		}
	}
	return false
}

// aim gives the pools in c.aimed their goals. The new configuration must be in force.
func (c *Change) aim() {
	for _, p := range c.aimed {
		p.rerouter.(*rerouting.Sole).Aim(c.all.loops.ctx, p.Config())
	}
}
