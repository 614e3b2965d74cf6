package pools

import (
	"context"
	"maps"
	"slices"

	"ringmain/internal/admin"
	"ringmain/internal/config"
	"ringmain/internal/pools/rerouting"
)

// operator implements admin.Operator.
type operator struct{ pools *Pools }

// Pools implements admin.Operator.
func (o *operator) Pools() []admin.PoolState {
	cfg, servers := o.pools.cfg(), o.pools.health.list() // a reload can change both at any time, so read them only once
	var list []admin.PoolState
	for _, name := range slices.Sorted(maps.Keys(cfg.Pools)) {
		list = append(list, o.poolState(name, cfg.Pools[name], servers))
	}
	return list
}

// poolState describes a pool. servers has the servers of all pools.
func (o *operator) poolState(name string, cfg *config.Pool, servers []listedServer) admin.PoolState {
	pool := admin.PoolState{Name: name, OnNodeDown: cfg.OnNodeDown}
	if r := o.pools.servers().rerouting[name]; r != nil {
		pool.Trouble, pool.Differs, pool.View = r.Trouble(), r.Differs(), r.View()
	}
	var hashSlots map[string]int
	if c := o.pools.servers().clusters[name]; c != nil {
		pool.Cluster, hashSlots = c.state(), hashSlotsOf(c.Map())
	}
	for _, s := range servers {
		if s.pool != name || s.name == "" { // a server of another pool, or an empty server slot
			continue
		}
		state := admin.ServerState{Node: s.name, State: s.label(), Since: s.Since.UTC(), Reason: s.Reason, Falls: s.Falls}
		if n, isPrimary := hashSlots[s.name]; isPrimary {
			state.HashSlots = &n
		}
		pool.Servers = append(pool.Servers, state)
	}
	return pool
}

// Drain implements admin.Operator.
func (o *operator) Drain(ctx context.Context, pool, node string) error {
	return o.onServer(pool, node, func(c rerouting.Rerouter, server int) error { return c.Drain(ctx, server) })
}

// Undrain implements admin.Operator.
func (o *operator) Undrain(ctx context.Context, pool, node string) error {
	return o.onServer(pool, node, func(c rerouting.Rerouter, server int) error { return c.Undrain(ctx, server) })
}

// Adopt implements admin.Operator.
func (o *operator) Adopt(ctx context.Context, pool string, empty bool) error {
	c, err := o.controls(pool)
	if err != nil {
		return err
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
	return admin.NotFound("pool %q has no node %q", pool, node)
}

// controls returns the controls of a pool, or an error if the pool does not reroute.
func (o *operator) controls(pool string) (*reroutingPool, error) {
	p, known := o.pools.cfg().Pools[pool]
	if !known {
		return nil, admin.NotFound("there is no pool %q", pool)
	}
	if !p.Reroutes() {
		return nil, admin.Refused("pool %q does not reroute (on_node_down: fail): its data is neither moved nor deleted", pool)
	}
	c := o.pools.servers().rerouting[pool]
	if c == nil {
		return nil, admin.Refused("pool %q is not ready yet", pool)
	}
	return c, nil
}
