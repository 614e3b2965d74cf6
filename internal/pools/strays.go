package pools

import (
	"context"
	"slices"

	"ringmain/internal/api"
	"ringmain/internal/config"
	"ringmain/internal/move"
	"ringmain/internal/topology"
)

// IsDurable reports whether there is a durable pool with this name. Only such a pool keeps strays.
func (all *Pools) IsDurable(pool string) bool {
	p := all.pool(pool)
	return p != nil && p.Config().IsManaged() && !p.Config().Reroutes()
}

// Rehome implements api.Operator.
func (o *operator) Rehome(ctx context.Context, pool string, request api.Rehome) (*move.Strays, error) {
	p := o.pools.pool(pool)
	switch {
	case p == nil:
		return nil, api.NoPool(pool, o.pools.cfg().Pools)
	case p.Config().Reroutes():
		return nil, api.Refused("pool %q is a cache, which must not bring old values back, and deletes misplaced keys by itself. "+
			"If it has your only copy, set on_node_down: fail and managed: true before you restore keys", pool)
	case p.Config().UsesListedServers():
		return nil, api.Refused("pool %q is not managed, so Ringmain moves none of its keys: set managed: true, then run ringmain reload. "+
			"To delete misplaced keys instead, use ringmain clean %[1]s --leftovers", pool)
	case !p.Config().IsManaged():
		return nil, api.Refused("pool %q does not list its servers in nodes, so Ringmain moves none of its keys: "+
			"restore them in a pool with managed: true, or write them through Ringmain", pool)
	}
	for _, address := range request.From {
		if err := config.CheckServer("from", address); err != nil {
			return nil, api.Refused("from: %s", config.HideLogins(err.Error()))
		}
	}
	if request.Files != nil {
		if err := config.CheckServer("address", request.Files.Address); err != nil {
			return nil, api.Refused("address: %s", config.HideLogins(err.Error()))
		}
	}
	order := topology.StrayOrder{From: request.From, Files: request.Files, Rate: min(request.Rate, config.MaxRate), Preview: request.Preview}
	if request.Withdraw {
		order = topology.StrayOrder{Withdraw: true, Preview: true}
	} else if !request.ScriptKeys && request.Files == nil {
		o.pools.awaitNotes(ctx)
		order.Spare = p.scriptSites(ctx)
	}
	if !order.Preview {
		defer o.pools.expectKeys(ctx)()
	}
	return o.tendStrays(ctx, pool, order)
}

// CleanStrays counts the strays of a durable pool. If remove is set, it also deletes them. Its errors are as from api.Operator.
func (all *Pools) CleanStrays(ctx context.Context, pool string, remove bool) ([]api.Copies, error) {
	strays, err := (&operator{all}).tendStrays(ctx, pool, topology.StrayOrder{Delete: true, Preview: !remove})
	if err != nil {
		return nil, err
	}
	var sites []string
	if p := all.pool(pool); p != nil && p.rerouter != nil {
		sites = p.scriptSites(ctx)
	}
	var found []api.Copies
	for _, s := range strays.Sources {
		found = append(found, api.Copies{Node: s.Node, Keys: int(s.Keys - s.Waiting), Waiting: int(s.Waiting), Examples: s.Examples,
			Strays: true, Scripts: slices.Contains(sites, s.Node)})
	}
	for _, node := range strays.Unsearched {
		found = append(found, api.Copies{Node: node, Strays: true, Out: true})
	}
	return found, nil
}

func (o *operator) tendStrays(ctx context.Context, pool string, order topology.StrayOrder) (*move.Strays, error) {
	c, err := o.controls(pool)
	if err != nil {
		return nil, err
	}
	return c.TendStrays(ctx, order)
}
