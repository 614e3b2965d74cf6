package pipeline

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/topology/layout"
	"ringmain/proxy"
	"ringmain/proxy/near"
	"ringmain/proxy/servers"
	"ringmain/router"
)

// Change leads from one Table to the next one. It is only valid until another change of this table is applied.
type Change struct {
	Next  *Table
	Loops proxy.Change

	steps      []*layout.Step // of the pools that stay
	formerNear *near.Cache
}

// NewPools returns the names of the pools that the configuration next adds or replaces, in alphabetical order.
func (t *Table) NewPools(next *config.Config) []string {
	var replaced map[string]bool
	if len(t.Pools) > 0 {
		replaced = t.Config.ReplacedPools(next)
	}
	return slices.DeleteFunc(slices.Sorted(maps.Keys(next.Pools)), func(name string) bool { return t.Pools[name] != nil && !replaced[name] })
}

// Plan returns the change from the table in force to a configuration. keepers must have an element for each of NewPools. Pools that
// next does not have lose their routes, but stay until PlanRemoval, because listeners can still use them.
func (p *Pipeline) Plan(from *Table, next *config.Config, keepers map[string]Keeper) (*Change, error) {
	if len(from.Pools) > 0 { // otherwise, the loops need not run yet
		p.collectNumbers()
	}
	c, now := &Change{Next: from.clone()}, p.world.Now()
	c.Next.Config = next
	free := freeNumbers{free: maps.Clone(p.free.free)}
	for _, name := range slices.Sorted(maps.Keys(next.Pools)) {
		var err error
		if keeper := keepers[name]; keeper != nil {
			err = c.add(name, keeper, &free, now)
		} else {
			err = c.keep(name, from.Config.Pools[name], now)
		}
		if err != nil {
			return nil, err
		}
	}
	if err := c.route(from); err != nil {
		return nil, err
	}
	if from.needsOtherNear(c.Next) {
		c.Next.Near = c.Next.newNear(p.world)
		c.Loops.RenewsNear, c.Loops.Near, c.formerNear = true, c.Next.Near, from.Near
	}
	return c, nil
}

// add adds a pool, or replaces it by a new version.
func (c *Change) add(name string, keeper Keeper, free *freeNumbers, now time.Time) error {
	t, cfg := c.Next, c.Next.Config.Pools[name]
	w := keeper.Wanted()
	size := layout.Size(t.Config, name, w)
	first := free.find(size, len(t.Backends))
	free.take(first, size)
	l, placed, err := layout.New(t.Snapshot, t.Config, name, first, w, now)
	if err != nil {
		return err
	}
	a := &servers.Addition{Pool: placed, List: l.Listing, First: first, Primaries: l.Primaries, Readers: l.Readers, Unserved: cfg.IsManaged()}
	for slot, server := range l.Slots {
		opt := keeper.NewOptions(l, slot)
		opt.Pool, opt.Name, opt.Address = name, server.Name, server.Address
		applySettings(opt, t.Config)
		a.Backends = append(a.Backends, opt)
		if cfg.Preconnect && (server.Name != "" || l.Source.Holds) { // in such pools, a server can get the slot later
			a.Preconnect = append(a.Preconnect, router.Place{Server: int32(first + slot), Database: int32(cfg.Database)})
		}
	}
	if former := t.Pools[name]; former != nil {
		a.Former = t.drop(name)
		c.hold(a.Former)
	}
	pool := &Pool{Options: a.Backends, keeper: keeper}
	pool.layout.Store(l)
	t.Pools[name], t.Snapshot, t.Backends = pool, t.Snapshot.WithPool(placed), overwrite(t.Backends, first, a.Backends...)
	c.Loops.Added = append(c.Loops.Added, a)
	return nil
}

// keep gives a pool that stays its new settings, and the new list in the file. before are its present settings.
func (c *Change) keep(name string, before *config.Pool, now time.Time) error {
	t, cfg := c.Next, c.Next.Config.Pools[name]
	l := t.Pools[name].Layout()
	for _, number := range l.Numbers() {
		if opt := *t.Backends[number]; applySettings(&opt, t.Config) {
			t.Backends[number] = &opt
		}
	}
	if l.Source != layout.File || config.SameNodes(before, cfg) {
		return nil
	}
	s, err := l.Next(layout.FromFile(cfg), now)
	if err != nil {
		return err
	}
	c.steps = append(c.steps, s)
	addStep(&c.Loops, s)
	return nil
}

// route plans the new routes. Only the pools that lose or gain keys wait for them.
func (c *Change) route(from *Table) error {
	t, routes := c.Next, layout.Routes(c.Next.Config)
	if len(from.Pools) > 0 && slices.Equal(routes, layout.Routes(from.Config)) {
		return nil
	}
	changed := t.Snapshot.ChangedPools(routes)
	routed, err := t.Snapshot.WithRoutes(routes)
	if err != nil {
		return fmt.Errorf("routes: %w", err)
	}
	t.Snapshot, c.Loops.Reroutes, c.Loops.Routes = routed, true, routes
	for _, name := range slices.Sorted(maps.Keys(from.Pools)) {
		if l := from.Pools[name].Layout(); t.Pools[name] == from.Pools[name] && slices.Contains(changed, l.Scope) {
			c.Loops.Rerouted = append(c.Loops.Rerouted, l.Numbers()...)
		}
	}
	c.hold(c.Loops.Rerouted)
	return nil
}

// hold makes commands for these servers wait, and the change wait for their pending commands.
func (c *Change) hold(numbers []int32) {
	c.Loops.Held, c.Loops.Drained = append(c.Loops.Held, numbers...), append(c.Loops.Drained, numbers...)
}

// PlanRemoval returns the change that removes the pools that the configuration of a table no longer has, or nil if there are none.
// Their clients must already be disconnected, but commands may still be pending.
func (t *Table) PlanRemoval() *Change {
	c := &Change{Next: t.clone()}
	for _, name := range slices.Sorted(maps.Keys(t.Pools)) {
		if t.Config.Pools[name] == nil {
			r := servers.Removal{Pool: t.Pools[name].Layout().Scope, Numbers: c.Next.drop(name)}
			c.Next.Snapshot = c.Next.Snapshot.WithoutPool(r.Pool)
			c.Loops.Removed, c.Loops.Drained = append(c.Loops.Removed, r), append(c.Loops.Drained, r.Numbers...)
		}
	}
	if c.Loops.Removed == nil {
		return nil
	}
	return c
}
