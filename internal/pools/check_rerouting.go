package pools

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/move"
	"ringmain/internal/pace"
	"ringmain/internal/pools/copies"
	"ringmain/internal/pools/direct"
	"ringmain/internal/redisconn"
	"ringmain/internal/state"
	"ringmain/internal/topology"
	"ringmain/internal/topology/rerouting"
	"ringmain/internal/wording"
)

// In a managed pool, the markers on the servers show which data is current, and the rerouter deletes old copies of keys
// itself. So a reload need not search for copies after a change of the list of servers. But some changes are refused, because they
// would make keys unavailable, or because Ringmain could not recognise old copies.

// checkRerouting returns an error if the change should not be made in a managed pool.
func (c *Change) checkRerouting(ctx context.Context, pool string) error {
	switch {
	case !c.Next.Pools[pool].IsManaged():
		return nil
	case c.from.Config.Topology.Shared(): // the coordinator checks each step, once all members have the new list
	case c.made[pool] == nil:
	default:
		if err := c.checkAlone(ctx, pool); err != nil {
			return err
		}
		if err := c.checkNewServers(ctx, pool); err != nil {
			return err
		}
		if err := c.awaitCleaning(ctx, pool); err != nil {
			return err
		}
		if err := c.checkLeavingServers(ctx, pool); err != nil {
			return err
		}
		if err := c.checkLossless(ctx, pool); err != nil {
			return err
		}
	}
	if slices.Contains(c.Gaining, pool) && c.made[pool] == nil {
		return c.checkRefuges(ctx, pool)
	}
	return nil
}

// checkAlone returns an error if a pass-through pool would get a sole proxy while others serve it. They may be about to do the same.
func (c *Change) checkAlone(ctx context.Context, pool string) error {
	if before := c.from.Config.Pools[pool]; before == nil || before.IsManaged() {
		return nil
	}
	n := Entry{World: c.all.world, Config: c.from.Config, Incarnation: c.all.incarnation}.entrant(pool)
	if n == nil {
		return nil
	}
	defer n.lookouts.Close()
	other, found := n.findCompany(ctx)
	if !found {
		return nil
	}
	return state.Forcible(fmt.Errorf("pool %s: the proxy at %s uses node %s, too, although topology.sole_proxy is true, so writes could be lost. "+
		"Stop that proxy and reload again, or form a fleet. If it has ended, run %s", pool, other.Address, other.Node, forceReload))
}

// findKeeping sets c.keeps. The Controller that starts next comes to the same result, by topology.Joiner.
func (c *Change) findKeeping(ctx context.Context) error {
	for _, p := range c.replaced() {
		next := c.Next.Pools[p.name]
		switch {
		case c.Next.Topology.Shared():
		case c.from.Config.HandsOver(c.Next, p.name) && p.Config().BySentinel() && !c.forced: // a restart must find the former servers
			return fmt.Errorf("pool %s: its keys only move to a Redis Cluster from discovery: static. "+
				"First give each node the address of its primary, and reload", p.name)
		case c.from.Config.HandsOver(c.Next, p.name) && next.ByCluster():
			c.keeps[p.name] = !c.forced
			if err := c.clearCopies(ctx, p.name); err != nil {
				return fmt.Errorf("pool %s: %w", p.name, err)
			}
			c.awaitSearch(ctx, p)
		case c.isMovable(p.name) && !next.Moves.Forgets():
			c.keeps[p.name] = !c.forced || !next.Reroutes() || !errors.As(c.checkNewServers(ctx, p.name), new(hasData))
		}
	}
	return nil
}

// checkLossless returns an error if a durable pool would have to give up its move.
func (c *Change) checkLossless(ctx context.Context, pool string) error {
	p, next := c.from.pools[pool], c.Next.Pools[pool]
	if !c.keeps[pool] || next.Reroutes() || config.SamePlacement(p.served(), next) || config.SamePlacement(p.file(), next) {
		return nil
	}
	if err := c.checkAllUp(p); err != nil {
		return err
	}
	if slices.Contains(slices.Collect(maps.Values(c.Moved)), true) {
		return nil // the present address of such a node is no longer of use
	}
	servers := max(len(p.served().Nodes), len(next.Nodes))
	switch f := c.forecast(ctx, p, surveyTimeout+time.Duration(servers)*surveyPerServer); {
	case f.Err != nil && !errors.Is(f.Err, move.ErrDenied):
		return fmt.Errorf("pool %s: its keys cannot move: %w. All its old and new servers must answer, with the same auth and tls: check this, then reload again", pool, f.Err)
	case f.Err != nil, f.Full != nil:
		return fmt.Errorf("pool %s: its keys cannot move: %w, then reload again", pool, cmp.Or(f.Err, f.Full))
	}
	return nil
}

// checkAllUp returns an error if a server of a durable pool is down, so that its keys cannot move.
func (c *Change) checkAllUp(p *pool) error {
	pool, next := p.name, c.Next.Pools[p.name]
	for _, n := range p.served().Nodes {
		stays := slices.ContainsFunc(next.Nodes, func(other config.Node) bool { return other.Address == n.Address })
		switch {
		case p.stateOf(n.Name) != "down" || c.Moved[copies.Node{Pool: pool, Name: n.Name}]:
		case p.adviceFor(n.Name) != "" && stays:
			return fmt.Errorf("pool %s: no key moves while node %s %s. Then reload again", pool, n.Name, p.adviceFor(n.Name))
		case p.adviceFor(n.Name) != "":
			return state.Forcible(fmt.Errorf("pool %s: the keys of node %s would be lost, because it %s. Or give them up with ringmain reload --force",
				pool, n.Name, p.adviceFor(n.Name)))
		case stays:
			return fmt.Errorf("pool %s: no key moves while node %s is down: bring it back, then reload again", pool, n.Name)
		case p.signOfLife(n.Name) != "":
			return state.Forcible(fmt.Errorf("pool %s: the keys of node %s would be lost, because it is down, although %s. "+
				"Bring it back as ringmain status says, then reload again", pool, n.Name, p.signOfLife(n.Name)))
		default:
			return state.Forcible(fmt.Errorf("pool %s: the keys of node %s would be lost, because it is down. "+
				"Bring it back, or give them up with ringmain reload --force", pool, n.Name))
		}
	}
	return nil
}

// awaitCleaning waits until the rerouter of a pool has deleted all leftovers, but at most for cleaningLimit. If the change moved keys
// again before that, the servers could have old values of their keys.
func (c *Change) awaitCleaning(ctx context.Context, pool string) error {
	if c.from.pools[pool] == nil {
		return nil
	}
	before, next := c.from.pools[pool].file(), c.Next.Pools[pool]
	if !before.IsManaged() || !next.IsManaged() || (c.keeps[pool] || config.SamePlacement(before, next)) && config.SameRefuge(before, next) {
		return nil
	}
	alone, ok := c.from.pools[pool].rerouter.(*rerouting.Sole)
	if !ok {
		return nil
	}
	if !alone.IsServed() {
		if alone.IsFirst() {
			return fmt.Errorf("pool %s is not in use yet, so its keys cannot move. Reload again when ringmain servers %[1]s shows its servers as up", pool)
		}
		return nil
	}
	ctx, cancel := c.all.world.WithTimeout(ctx, cleaningLimit)
	defer cancel()
	tick := pace.Every(c.all.world, cleaningInterval)
	for {
		found, err := alone.Controller().HasLeftovers(ctx)
		if err == nil && !found {
			return nil
		}
		if !tick.Wait(ctx, nil) {
			return fmt.Errorf("pool %s: Ringmain still deletes old copies of keys after an earlier change. Try again later", pool)
		}
	}
}

const (
	cleaningInterval = 20 * time.Millisecond // how often awaitCleaning asks whether old copies of keys are left
	cleaningLimit    = 30 * time.Second
)

// checkNewRefuges calls checkNewRefuge for each pool that the change replaces.
func (c *Change) checkNewRefuges(ctx context.Context, force bool) error {
	for _, p := range c.replaced() {
		if err := cmp.Or(c.checkNewRefuge(ctx, p, force), c.checkDatabases(ctx, p, force)); err != nil {
			return err
		}
	}
	return nil
}

// checkNewRefuge is called for a pool that the change replaces. If it begins to reroute or gets another refuge, the
// result is an error if the refuge has keys of clients or other programs, because Ringmain would delete these keys. If force is not set,
// the result is also an error if a server refuses reads or writes in the refuge.
func (c *Change) checkNewRefuge(ctx context.Context, p *pool, force bool) error {
	pool, before, next := p.name, p.Config(), c.Next.Pools[p.name]
	if !next.Reroutes() || config.SameRefuge(before, next) || c.from.Config.Topology.Shared() {
		return nil
	}
	for _, n := range next.Nodes {
		if !before.HasServer(n) || p.stateOf(n.Name) != "up" {
			continue
		}
		var foreign int64
		err := c.Access[pool].Do(ctx, n.Address, func(client redisconn.Client) (err error) {
			foreign, err = direct.TryRefuge(ctx, client, next.RefugeDatabase, pool)
			return err
		})
		if err != nil && !force {
			return fmt.Errorf("pool %s: node %s cannot be used yet: Ringmain cannot use database %d, the refuge_database: %w. Correct this, then reload again", pool, n.Name, next.RefugeDatabase, err)
		}
		if foreign > 0 {
			return fmt.Errorf("pools.%s.refuge_database: node %s has %s in database %d: choose a database that no client and no other program uses", pool, n.Name, wording.Count(int(foreign), "key"), next.RefugeDatabase)
		}
	}
	return nil
}

// checkDatabases returns an error if the change would make a database with keys the refuge of a further database. Unless force is set, it
// also refuses to begin a cache on keys outside its databases. It passes over servers that do not answer, because the controller checks
// again before it claims a refuge.
func (c *Change) checkDatabases(ctx context.Context, p *pool, force bool) error {
	before, next := p.served(), c.Next.Pools[p.name]
	becomesCache := next.Reroutes() && !before.Reroutes() && before.Embedded == 0 && !force
	for _, n := range next.Nodes {
		if next.Databases == 0 && !becomesCache || !before.HasServer(n) || p.stateOf(n.Name) != "up" {
			continue
		}
		var used []int
		_ = c.Access[p.name].Do(ctx, n.Address, func(client redisconn.Client) (err error) {
			used, err = direct.Databases(ctx, client)
			return err
		})
		if problem := direct.OccupiedRefuge(next.Refuges(), before.Refuges(), used); problem != "" {
			return fmt.Errorf("databases: node %s of pool %s %s, then reload again", n.Name, p.name, problem)
		}
		if problem := direct.UnlistedDatabase(next.Refuges(), used); problem != "" && becomesCache {
			return state.Forcible(fmt.Errorf("pool %s: node %s %s. Otherwise, run %s", p.name, n.Name, problem, forceReload))
		}
	}
	return nil
}

// checkLeavingServers returns an error if servers cannot leave the pool now. If such a server is in use, Ringmain must delete its
// marker, so the server must answer. Otherwise, a later Ringmain process could trust its old data. The same is possible if too many
// servers are out, because they can all have markers of the same view.
func (c *Change) checkLeavingServers(ctx context.Context, pool string) error {
	if c.from.pools[pool] == nil {
		return nil
	}
	before, next := c.from.pools[pool].served(), c.Next.Pools[pool]
	leaves := func(n config.Node) bool { return !next.HasServer(n) }
	if !before.Reroutes() || !slices.ContainsFunc(before.Nodes, leaves) {
		return nil
	}
	p, out := c.from.pools[pool], 0
	for _, n := range before.Nodes {
		if p.stateOf(n.Name) != "up" {
			out++
		}
	}
	if out > before.MaxDown() {
		return fmt.Errorf("pool %s: no server can leave the pool now, because %d of %d are out of use. Reload again when there are at most %d", pool, out, len(before.Nodes), before.MaxDown())
	}
	for _, n := range before.Nodes {
		if !leaves(n) || p.stateOf(n.Name) != "up" {
			continue
		}
		err := p.access.Load().Do(ctx, n.Address, func(client redisconn.Client) error { return client.Ping(ctx).Err() })
		if err != nil {
			return fmt.Errorf("pool %s: node %s would leave the pool, but does not answer now: %w. Try again once Ringmain has marked it as down", pool, n.Name, err)
		}
	}
	return nil
}

// checkRefuges returns an error if the refuges of a pool may have old copies of keys. This is only possible while a server is out:
// after its return, refuges are flushed before they are used again.
func (c *Change) checkRefuges(ctx context.Context, pool string) error {
	used, err := guarded{c.all}.Snapshot(ctx)
	if err != nil {
		return err
	}
	scope, _ := used.ScopeOf(pool)
	out := ""
	used.EachOut(scope, func(server int32) { out = used.Servers[server].Name })
	if out == "" {
		return nil
	}
	return fmt.Errorf("pool %s would get keys of another pool. This is not possible while node %s is out of use: reload again when it is back", pool, out)
}

// findMoved sets c.Moved: it finds the nodes that only get a new address, in pools that this proxy manages alone.
func (c *Change) findMoved(ctx context.Context) {
	c.Moved = map[copies.Node]bool{}
	for _, p := range c.replaced() {
		before, next, a := p.served(), c.Next.Pools[p.name], c.Access[p.name]
		if !config.SameRefuge(before, next) || c.from.Config.Topology.Shared() {
			continue
		}
		for _, old := range p.members() {
			if k := slices.IndexFunc(next.Nodes, func(n config.Node) bool { return n.Name == old.Name && !before.HasServer(n) }); k >= 0 {
				c.Moved[copies.Node{Pool: p.name, Name: old.Name}] = a.Process(ctx, next.Nodes[k].Address).Continues(old.facts.Process(),
					func() topology.Process { return a.Process(ctx, old.Address) })
			}
		}
	}
}
