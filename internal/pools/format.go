package pools

import (
	"cmp"
	"context"

	"ringmain/internal/api"
	"ringmain/internal/fleet"
	"ringmain/internal/state"
	"ringmain/internal/topology/rerouting"
)

// SetFormat implements api.Operator.
func (o *operator) SetFormat(ctx context.Context, pool string, format int, force bool) error {
	p := o.pools.pool(pool)
	switch {
	case p == nil:
		return api.NoPool(pool, o.pools.cfg().Pools)
	case p.isCacheOfFleet() && format != state.DatabasesFormat && format != state.RosterFormat:
		return api.Refused("pool %q is a cache, which has no format %d: use 5 or 6", pool, format)
	case p.isCacheOfFleet():
	case !p.Config().MayReplicate():
		return api.Refused("pool %q has no choice of formats: only the cache of a fleet does, and a durable pool in which Ringmain can set up replicas", pool)
	case format != state.ReplicasFormat && format != state.CountingFormat:
		return api.Refused("pool %q is durable, so it has no format %d: use 2 or 3", pool, format)
	}
	r, err := o.controls(pool)
	if err != nil {
		return err
	}
	if used, _ := p.formats(); used == 0 { // the request would wait
		return api.Refused("pool %q is not in use yet: see ringmain status", pool)
	}
	return r.ChangeList(ctx, state.ListChange{Action: state.SetFormat, Format: format, Stopped: force})
}

func (p *pool) isCacheOfFleet() bool {
	_, inFleet := p.rerouter.(*fleet.Fleet)
	return inFleet && p.Config().Reroutes()
}

// rosters returns the value for api.PoolState.Rosters.
func (p *pool) rosters() string {
	f, inFleet := p.rerouter.(*fleet.Fleet)
	if !inFleet || !p.Config().Reroutes() {
		return ""
	}
	plan := f.Plan()
	if plan == nil || plan.IsUnused() {
		return ""
	}
	return cmp.Or(string(plan.Rosters), api.RostersOff)
}

// formats returns the values for Format and AllowedFormat of api.PoolState.
func (p *pool) formats() (used, allowed int) {
	var plan *state.Plan
	switch r := p.rerouter.(type) {
	case *fleet.Fleet:
		plan = r.Plan()
	case *rerouting.Sole:
		if r.IsServed() {
			hashing := r.Layout().Hashing
			plan = &state.Plan{Allowed: r.AllowedFormat(), Hashing: &hashing}
			for slot, s := range r.Layout().Servers {
				node := state.Planned{Listed: s}
				node.Replication = p.checks.status(slot).replication
				plan.Servers = append(plan.Servers, node)
			}
		}
	}
	if plan == nil {
		return 0, 0
	}
	if p.Config().MayReplicate() {
		allowed = max(plan.Allowed, state.ReplicasFormat)
	}
	return plan.NeededFormat(), allowed
}
