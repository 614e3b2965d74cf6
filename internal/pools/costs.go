package pools

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"ringmain/internal/api"
	"ringmain/internal/config"
	"ringmain/internal/fleet"
	"ringmain/internal/pools/cost"
	"ringmain/internal/state"
	"ringmain/internal/state/advice"
	"ringmain/internal/topology/rerouting"
)

// This file weighs a new configuration: it asks cost.Of about each pool, and refuses what waits for a confirmation.

// forceReload confirms the costs of a configuration.
const forceReload = "ringmain reload --force"

// isDurable reports whether a pool is meant to have the only copy of its keys. That includes a Redis Cluster with managed: true.
func isDurable(p *config.Pool) bool {
	return p != nil && p.Managed && !p.Reroutes() && p.Embedded == 0
}

// Costs are those of a new configuration.
type Costs struct {
	// Refusing has the costs for which a reload without --force is refused, and Others the rest.
	Refusing, Others []api.Cost
	next             *config.Config
}

// All returns the costs, beginning with those that refuse a reload.
func (c *Costs) All() []api.Cost { return slices.Concat(c.Refusing, c.Others) }

// Refusal returns the error for a reload without --force, or nil. It has a line for each cause, and names no keys.
func (c *Costs) Refusal() error {
	var errs []error
	for _, one := range c.Refusing {
		errs = append(errs, errors.New(unconfirmed(one)))
	}
	return errors.Join(errs...)
}

// unconfirmed says that a cost waits for its confirmation, in the form of an error.
func unconfirmed(c api.Cost) string { return "pool " + c.Pool + ": " + cause(c) }

// cause is unconfirmed without the name of the pool.
func cause(c api.Cost) string {
	keep := ""
	if c.Kind == api.CostMissing {
		keep = " To keep them, go on with the earlier configuration."
	}
	return fmt.Sprintf("%s%s To make the change nevertheless, run %s", c.TextWithoutPool, keep, c.Confirm)
}

// Costs returns what the configuration next would cost. It changes nothing. Any goroutine may call it.
func (all *Pools) Costs(ctx context.Context, next *config.Config) *Costs {
	costs := &Costs{next: next}
	c, err := all.newChange(next)
	if err != nil || next.FollowsFromURLs() { // Check reports the error, and a follower has no choice
		return costs
	}
	for name, p := range inOrder(c.from.pools) {
		// If the pool's rerouter is going to ask Permit, or has asked it, the other settings need not wait.
		rerouterAsks := c.isMovable(name) && (next.Topology.Shared() || config.SamePlacement(p.file(), c.Next.Pools[name]))
		for _, one := range c.costsIn(ctx, p) {
			if one.Confirm != "" && (one.Kind == api.CostMissing || one.Kind == api.CostParted && !rerouterAsks) {
				costs.Refusing = append(costs.Refusing, one)
			} else {
				costs.Others = append(costs.Others, one)
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(c.Next.Pools)) {
		if cfg := c.Next.Pools[name]; cfg.Replicates() {
			costs.Others = append(costs.Others, riskCosts(ctx, c.Access[name], name, cfg.Nodes...)...)
		}
		costs.Others = append(costs.Others, c.clockCostsIn(ctx, name)...)
	}
	return costs
}

// costsIn returns the costs of the change for a pool in force.
func (c *Change) costsIn(ctx context.Context, p *pool) []api.Cost {
	before, next := p.Config(), c.Next.Pools[p.name]
	change := cost.Change{Pool: p.name}
	if isDurable(before) || isDurable(next) && p.embedded == nil {
		change.Confirm = forceReload
	}
	switch {
	case c.relocates(p):
		change.Before = p.present()
		change.After = c.sideAfter(ctx, p.name)
		change.Copies = c.isMovable(p.name) && !next.Moves.Forgets() || c.from.Config.HandsOver(c.Next, p.name)
		change.Claims = c.BeginsToReroute(p.name)
		if c.isMovable(p.name) && c.Next.Topology.Shared() {
			change.Via = p.stepsTo(next, rerouting.LayoutOf(next))
		}
		if isDurable(next) {
			change.Abandon = c.abandonCommand(p.name)
		}
		p.askAbout(ctx, &change, c.Access[p.name], c.Next)
	case next != nil && c.BeginsToReroute(p.name):
		change.Before = p.present()
		change.Claims = true
		cost.Ask(ctx, p.access.Load(), change.Before.Servers, cost.Questions{IsOutsider: p.outsiders(c.Next)})
	}
	change.Departures = c.departures(ctx, p)
	change.Hidden = c.hidden(ctx, p)
	if c.canHideKeys(p) {
		change.ConfirmMissing = forceReload
	}
	costs := cost.Of(change)
	if change.ConfirmMissing != "" && waits(costs, api.CostMissing) && c.OthersUseNext(ctx) {
		costs = confirmed(costs, api.CostMissing)
	}
	if change.Copies && isDurable(next) && next.IsManaged() {
		costs = append(costs, p.leavingCosts(next, rerouting.LayoutOf(next), change.Stays)...)
		p.showAcceptedClients(ctx, costs, rerouting.LayoutOf(next))
	}
	if waits(costs, api.CostParted) && p.hasConsent(ctx, rerouting.LayoutOf(c.written.Pools[p.name])) {
		costs = confirmed(costs, api.CostParted)
	}
	return costs
}

// canHideKeys reports whether a pool is a pass-through one whose missing keys need a confirmation. Discovery changes servers without
// asking anyway, and a cache may forget.
func (c *Change) canHideKeys(p *pool) bool {
	next := c.Next.Pools[p.name]
	return p.Config().UsesListedServers() && (next == nil || next.UsesListedServers()) && !c.Next.Accepts(config.OtherLists)
}

// relocates reports whether keys may get other places within a pool.
func (c *Change) relocates(p *pool) bool {
	next := c.Next.Pools[p.name]
	if next == nil {
		return false
	}
	if f, inFleet := p.rerouter.(*fleet.Fleet); inFleet && next.IsManaged() {
		return f.HeadsFor(c.written.Pools[p.name])
	}
	endsDrain := p.rerouter != nil && !next.IsManaged() && len(p.rerouter.Layout().Vacated) > 0
	return !config.SamePlacement(p.served(), next) || p.Config().Embedded != next.Embedded || endsDrain
}

// abandonCommand returns the value of cost.Change.Abandon for a durable pool.
func (c *Change) abandonCommand(pool string) func(cost.Server) string {
	return func(s cost.Server) string {
		if !c.Next.Topology.Shared() {
			return forceReload
		}
		nodes := c.Next.Pools[pool].Nodes
		if i := slices.IndexFunc(nodes, func(n config.Node) bool { return n.Name == s.Name }); i >= 0 {
			return fmt.Sprintf("ringmain servers %s move %s %s --yes", pool, s.Name, nodes[i].Address)
		}
		return fmt.Sprintf("ringmain servers %s remove %s --yes", pool, s.Name)
	}
}

// waits reports whether a cost of this kind waits for its confirmation.
func waits(costs []api.Cost, kind string) bool {
	return slices.ContainsFunc(costs, func(c api.Cost) bool { return c.Kind == kind && c.Confirm != "" })
}

// confirmed returns a copy of the costs in which those of these kinds no longer wait.
func confirmed(costs []api.Cost, kinds ...string) []api.Cost {
	costs = slices.Clone(costs)
	for i := range costs {
		if slices.Contains(kinds, costs[i].Kind) {
			costs[i].Confirm = ""
		}
	}
	return costs
}

// Review is Check for a reload, which also refuses the costs that wait for force. told has the costs that the error does not name.
func (all *Pools) Review(ctx context.Context, costs *Costs, force bool) (c *Change, told []api.Cost, err error) {
	all.refusals.Store(nil)
	if force {
		c, told, err = all.reviewForced(ctx, costs)
	} else {
		c, told, err = all.reviewUnforced(ctx, costs)
	}
	if c != nil {
		c.noteOutcome(ctx, costs, err == nil)
	}
	if err == nil {
		c.noteHandovers(ctx)
	}
	return c, told, err
}

// reviewUnforced names all causes of a refusal, because --force overrides them all.
func (all *Pools) reviewUnforced(ctx context.Context, costs *Costs) (*Change, []api.Cost, error) {
	c, err := all.Check(ctx, costs.next, false)
	refusal := costs.Refusal()
	if refusal != nil {
		all.refusals.Store(&costs.Refusing)
		all.leaveNotes(ctx) // so that a restart does not carry the change out
	}
	told := costs.Others
	if c != nil && state.IsForcible(err) {
		for _, one := range c.skippedHandovers(ctx) {
			one.Text += " This only happens with --force, which leaves out the move."
			told = append(told, one)
		}
	}
	return c, told, errors.Join(refusal, err)
}

// reviewForced confirms the costs.
func (all *Pools) reviewForced(ctx context.Context, costs *Costs) (c *Change, told []api.Cost, err error) {
	if c = all.checkHandover(ctx, costs); c == nil {
		if c, err = all.Check(ctx, costs.next, true); err != nil {
			return nil, nil, err
		}
		told = c.skippedHandovers(ctx)
	}
	for name, p := range inOrder(c.from.pools) {
		if next := costs.next.Pools[name]; c.isMovable(name) {
			p.acceptDirectClients(ctx, next, rerouting.LayoutOf(next))
			p.showAcceptedClients(ctx, costs.Others, rerouting.LayoutOf(next))
		}
	}
	for _, one := range costs.All() {
		if one.Kind == api.CostParted && one.Confirm != "" {
			all.pool(one.Pool).giveConsent(ctx, rerouting.LayoutOf(costs.next.Pools[one.Pool]))
		}
		if one.Confirm == forceReload {
			one.Confirm = ""
		}
		told = append(told, one)
	}
	return c, told, nil
}

// Tell logs the costs of a change that is about to be made, and passes them on to the operator.
func (all *Pools) Tell(ctx context.Context, costs []api.Cost) {
	for _, c := range costs {
		all.log.Warn("the change has a cost", "pool", c.Pool, "kind", c.Kind, "cost", c.String())
	}
	api.TellCosts(ctx, costs)
}

// checkHandover returns an unforced Change if --force only has to confirm that a move to a Redis Cluster parts keys, or else nil. A
// forced one would serve the cluster without a move.
func (all *Pools) checkHandover(ctx context.Context, costs *Costs) *Change {
	isHandover := func(c api.Cost) bool {
		isInUse := func(n config.Node) bool { return all.pool(c.Pool).hasAddress(n.Address) } // then no move is possible
		return c.Kind == api.CostParted && all.cfg().HandsOver(costs.next, c.Pool) &&
			!slices.ContainsFunc(costs.next.Pools[c.Pool].Nodes, isInUse)
	}
	if !slices.ContainsFunc(costs.All(), isHandover) || waits(costs.All(), api.CostLost) {
		return nil
	}
	c, err := all.Check(ctx, costs.next, false)
	if err != nil {
		return nil
	}
	return c
}

// skippedHandovers returns what it costs to leave out the moves to a Redis Cluster, as a forced change does.
func (c *Change) skippedHandovers(ctx context.Context) (costs []api.Cost) {
	for _, p := range c.replaced() {
		if p.embedded == nil && c.from.Config.HandsOver(c.Next, p.name) {
			change := cost.Change{Pool: p.name, Before: p.present(), After: c.sideAfter(ctx, p.name)}
			cost.Ask(ctx, p.access.Load(), change.Before.Servers, cost.Questions{OwnKeys: ownKeys})
			costs = append(costs, cost.Of(change)...)
		}
	}
	return costs
}

// refusedCosts returns why the latest reload has left a pool as it is.
func (p *pool) refusedCosts() rerouting.Outlook {
	refusals := p.all.refusals.Load()
	if refusals == nil {
		return rerouting.Outlook{}
	}
	i := slices.IndexFunc(*refusals, func(c api.Cost) bool { return c.Pool == p.name })
	if i < 0 {
		return rerouting.Outlook{}
	}
	refused := (*refusals)[i]
	message := advice.Say("the latest reload was refused: "+cause(refused), advice.RunCommand)
	return rerouting.Outlook{Message: message, Unconfirmed: refused.Confirm == forceReload}
}

// stepsTo returns the owners in the layouts through which a fleet goes to another one, under the configuration next.
func (p *pool) stepsTo(next *config.Pool, to state.Layout) (owners []cost.Owner) {
	if len(p.leavingWithData(next, to)) > 0 { // all keys move at once
		return nil
	}
	l := p.rerouter.Layout()
	l = state.Layout{Hashing: to.Hashing, Servers: l.WithKeys()}.WithAnchorOf(l)
	for _, step := range state.Steps(l.Servers, to.Servers) {
		servers, _, _, err := step.Apply(l.Servers)
		if err != nil {
			break
		}
		l = state.Layout{Hashing: l.Hashing, Servers: servers}.WithAnchorOf(l)
		if owner, err := l.Owner(); err == nil {
			owners = append(owners, owner)
		}
	}
	return owners
}
