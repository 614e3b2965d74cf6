package pools

import (
	"context"
	"fmt"
	"slices"

	"ringmain/internal/api"
	"ringmain/internal/pools/cost"
	"ringmain/internal/state"
)

// This file weighs the requests of operators other than a reload.

// listCosts returns the costs of a change to the list of a fleet. from is its layout.
func (p *pool) listCosts(ctx context.Context, from state.Layout, step state.ListChange) ([]api.Cost, error) {
	to := from
	servers, _, leaving, err := step.Apply(from.Servers)
	if err != nil {
		return nil, err
	}
	to.Servers = servers
	to.Vacated = slices.DeleteFunc(slices.Clone(from.Vacated), func(slot int) bool { return slot == leaving })
	change := cost.Change{Pool: p.name, Before: p.present(), After: managedSide(to), Copies: !p.Config().Moves.Forgets()}
	if isDurable(p.Config()) {
		change.Confirm = fmt.Sprintf("ringmain servers %s %v --yes --force", p.name, step)
	}
	p.askAbout(ctx, &change, p.access.Load(), p.all.cfg())
	costs := cost.Of(change)
	if isDurable(p.Config()) {
		costs = append(costs, p.leavingCosts(p.Config(), to, change.Stays)...)
	}
	return append(costs, p.listedRiskCosts(ctx, step)...), nil
}

// drainCosts returns the costs of draining a node, or of putting it back into use.
func (p *pool) drainCosts(ctx context.Context, node string, drains bool) []api.Cost {
	to, slot := p.rerouter.Layout(), p.rerouter.Slot(node)
	to.Vacated = slices.DeleteFunc(slices.Clone(to.Vacated), func(other int) bool { return other == slot })
	if drains {
		to.Vacated = append(to.Vacated, slot)
	}
	if slot < 0 || len(to.Vacated) >= len(to.WithKeys()) { // the rerouter refuses this
		return nil
	}
	change := cost.Change{Pool: p.name, Before: p.present(), After: managedSide(to), Copies: true}
	_ = p.addUses(ctx, &change) // it is only a warning
	return cost.Of(change)
}

// tellCostsIn tells the costs of a request for a pool, if this is managed.
func (all *Pools) tellCostsIn(ctx context.Context, name string, costs func(*pool) []api.Cost) {
	if p := all.pool(name); p != nil && p.rerouter != nil && all.clients != nil {
		all.Tell(ctx, costs(p))
	}
}

// adoptCosts returns the costs of ringmain adopt.
func (p *pool) adoptCosts(ctx context.Context, empty bool) []api.Cost {
	change := cost.Change{Pool: p.name, Claims: true}
	for _, m := range p.members() {
		isAffected := m.condition.SuggestsAdoption()
		if empty { // such a request outlasts an undecided start, after which any server may wait
			isAffected = m.condition.AwaitsAdoption() || m.condition.Code == state.LayoutUndecided
		}
		if m.Name != "" && isAffected {
			change.Before.Servers = append(change.Before.Servers, cost.Server{Name: m.Name, Address: m.Address, Keys: cost.Unknown})
		}
	}
	cost.Ask(ctx, p.access.Load(), change.Before.Servers, cost.Questions{OwnKeys: ownKeys, IsOutsider: p.outsiders(p.all.cfg())})
	for _, s := range change.Before.Servers {
		if empty {
			change.Deletions = append(change.Deletions, cost.Deletion{Node: s.Name, Keys: s.Keys})
		}
	}
	if !empty && len(change.Before.Servers) > 0 {
		return append(p.dumpCosts(ctx), cost.Of(change)...)
	}
	return cost.Of(change)
}

// CleanCosts returns the costs of ringmain clean, which has found these keys in a pool.
func (all *Pools) CleanCosts(ctx context.Context, pool string, found []api.Copies) []api.Cost {
	change := cost.Change{Pool: pool, Claims: true}
	for _, c := range found {
		if c.Keys > 0 {
			change.Deletions = append(change.Deletions, cost.Deletion{Node: c.Node, Keys: int64(c.Keys)})
		}
	}
	if p := all.pool(pool); p != nil && p.embedded == nil {
		change.Before.Servers = slices.DeleteFunc(p.present().Servers, func(s cost.Server) bool {
			return !slices.ContainsFunc(change.Deletions, func(d cost.Deletion) bool { return d.Node == s.Name })
		})
		cost.Ask(ctx, p.access.Load(), change.Before.Servers, cost.Questions{IsOutsider: p.outsiders(all.cfg())})
	}
	return cost.Of(change)
}
