package pools

import (
	"context"
	"maps"
	"slices"
	"time"

	"ringmain/internal/api"
	"ringmain/internal/fleet"
	"ringmain/internal/topology/rerouting"
)

// operator implements api.Operator.
type operator struct{ pools *Pools }

// Pools implements api.Operator.
func (o *operator) Pools() []api.PoolState {
	s := o.pools.current.Load()
	var list []api.PoolState
	for _, name := range slices.Sorted(maps.Keys(s.Config.Pools)) {
		list = append(list, s.pools[name].state())
	}
	return list
}

// state describes the pool for operators. It names no keys, because reading it needs no token.
func (p *pool) state() api.PoolState {
	pool := api.PoolState{Name: p.name, OnNodeDown: p.Config().OnNodeDown, Managed: p.Config().IsManaged(), Move: p.move().Public()}
	pool.Setup, pool.Embedded = p.Config().Setup(), p.Config().Embedded > 0
	pool.Discovery = p.Config().Discovery
	if spread, isSet := p.Layout().Snapshot().SpreadOf(p.Layout().Scope, nil); isSet {
		pool.Spread = &api.Spread{Prefixes: spread.Prefixes, Anchor: spread.Anchor}
	}
	outlook := p.refusedCosts()
	if r := p.rerouter; r != nil {
		trouble := r.Trouble()
		pool.Trouble, pool.TroubleAsks = trouble.Text, trouble.Asks
		pool.Condition, pool.Differs, pool.View = r.Obstacle(), r.Differs(), r.View()
		if record := r.Backups(); record != nil {
			pool.Backups = record.Backups
		}
		if outlook.Text == "" {
			outlook = r.Outlook(p.Config()).Public()
		}
	}
	pool.Outlook, pool.OutlookAsks, pool.Retries, pool.Unconfirmed = outlook.Text, outlook.Asks, outlook.Retries, outlook.Unconfirmed
	pool.ListChange = outlook.ListChange
	pool.Recorded, pool.MisplacedScripts = p.recorded(), p.misplacedScripts()
	pool.Outsiders, pool.Dissenters = p.outsiderStates(), p.dissenters()
	pool.Patterns, pool.OtherPatterns = p.patternStates(), p.dissentersBy(true)
	pool.Leftovers = p.all.guard.Obstacle(p.name)
	pool.WrongClocks = wrongClocks(p.clockErrors())
	f, inFleet := p.rerouter.(*fleet.Fleet)
	if inFleet {
		if pool.Fleet = f.State(); pool.Fleet != nil && p.all.cfg().Topology.Store == "raft" {
			pool.Fleet.Expected = len(p.all.cfg().Topology.Raft.Members)
		}
	}
	if s := p.all.sidecar; s != nil && inFleet {
		_, pool.UnusedURLs = s.state(f.List())
	} else if p.sidecar != nil {
		problem, _ := s.state(nil)
		pool.Unfollowed, pool.UnfollowedAsks = problem.Text, problem.Asks
	}
	if pool.Fleet != nil {
		pool.Fleet.Store = p.all.cfg().Topology.Store
	}
	if c, ok := p.source.(*cluster); ok {
		pool.Cluster = c.state()
	}
	hashSlots := p.hashSlots()
	replication := p.replication()
	for slot, s := range p.members() {
		if s.Name == "" {
			continue
		}
		state := api.ServerState{Node: s.Name, State: s.label(), Since: s.Since.UTC(), Reason: s.Reason, Falls: s.Falls}
		state.Condition = s.condition
		state.Address, state.Replica = s.Address, s.replica
		state.Replication = replication[slot]
		state.Limits = p.limitsOf(slot)
		state.Strays = s.holdings.Strays
		if at := s.holdings.EmptiedAt; at != 0 {
			state.EmptiedAt = time.Unix(at, 0).UTC()
		}
		if at := s.holdings.RestartedAt; at != 0 {
			state.RestartedAt = time.Unix(at, 0).UTC()
		}
		if state.State == "up" {
			state.Unusable = p.unusable(slot)
		}
		if state.Replication == nil || state.State != "up" {
			state.AppendOnlyFile = p.files.Condition(s.Address)
		}
		if n, isPrimary := hashSlots[s.Name]; isPrimary {
			state.HashSlots = &n
		}
		pool.Servers = append(pool.Servers, state)
	}
	pool.NoDrain, pool.NoUndrain = drainObstacle(&pool, p.Config()), undrainObstacle(&pool)
	return pool
}

// Drain implements api.Operator.
func (o *operator) Drain(ctx context.Context, name, node string) error {
	o.pools.tellCostsIn(ctx, name, func(p *pool) []api.Cost { return p.drainCosts(ctx, node, true) })
	return o.onServer(name, node, func(c rerouting.Rerouter, server int) error { return c.Drain(ctx, server) })
}

// Undrain implements api.Operator.
func (o *operator) Undrain(ctx context.Context, name, node string) error {
	o.pools.tellCostsIn(ctx, name, func(p *pool) []api.Cost { return p.drainCosts(ctx, node, false) })
	return o.onServer(name, node, func(c rerouting.Rerouter, server int) error { return c.Undrain(ctx, server) })
}

// Adopt implements api.Operator.
func (o *operator) Adopt(ctx context.Context, name string, empty bool) error {
	c, err := o.controls(name)
	if err != nil {
		return err
	}
	o.pools.tellCostsIn(ctx, name, func(p *pool) []api.Cost { return p.adoptCosts(ctx, empty) })
	if !empty {
		defer o.pools.expectKeys(ctx)()
	}
	return c.Adopt(ctx, empty)
}

// onServer calls f with the controls of a pool and the index of one of its servers.
func (o *operator) onServer(pool, node string, f func(rerouting.Rerouter, int) error) error {
	c, err := o.controls(pool)
	if err != nil {
		return err
	}
	if i := c.Slot(node); i >= 0 {
		return f(c, i)
	}
	return api.NotFound("pool %q has no node %q: ringmain servers %[1]s lists its nodes", pool, node)
}

// controls returns the controls of a pool, or an error if the pool is not managed.
func (o *operator) controls(pool string) (rerouting.Rerouter, error) {
	p := o.pools.pool(pool)
	if p == nil {
		return nil, api.NoPool(pool, o.pools.cfg().Pools)
	}
	if !p.Config().IsManaged() {
		return nil, api.Refused("pool %q does not reroute and is not managed, so it uses all its servers as they are: set managed: true, then run ringmain reload. Removing a server from the configuration instead forgets its keys", pool)
	}
	c := p.rerouter
	if c == nil {
		return nil, api.Refused("pool %q is not ready yet: try again in a few seconds", pool)
	}
	return c, nil
}
