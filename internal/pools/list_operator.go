package pools

import (
	"cmp"
	"context"
	"slices"

	"ringmain/internal/api"
	"ringmain/internal/config"
	"ringmain/internal/fleet"
	"ringmain/internal/move"
	"ringmain/internal/pools/sample"
	"ringmain/internal/state"
)

// sampleKeys is how many sample keys Ringmain places on the servers to estimate the share of each server.
const sampleKeys = 100_000

// Servers implements api.Operator.
func (o *operator) Servers(pool string) (*api.ServerList, error) {
	p := o.pools.pool(pool)
	if p == nil {
		return nil, api.NoPool(pool, o.pools.cfg().Pools)
	}
	if p.Config().ByDNS() {
		return nil, api.Refused("pool %q finds its servers in DNS: ringmain top lists them", pool)
	}
	list, l := &api.ServerList{Pool: pool}, p.Layout()
	var planned []state.Planned // by server slot
	if f, ok := p.rerouter.(*fleet.Fleet); ok {
		list.Shared, list.Differs = true, f.Differs()
		if plan := f.Plan(); plan != nil {
			planned = plan.Servers
		}
	}
	if list.Move = p.move().Public(); p.rerouter != nil {
		list.Outlook = move.WithoutKeys(p.rerouter.Outlook(p.Config()).Text)
	}
	list.Outlook = cmp.Or(p.refusedCosts().Text, list.Outlook)
	list.Outsiders = p.outsiderStates()
	keys := map[int]int64{} // the weight of the sample keys, by server slot: while a server moves, two slots have its name
	placed := l.Snapshot()
	total := p.sampleFor(o.pools.loops.ctx, nil).Each(sampleKeys, func(key []byte, weight int64) {
		keys[int(placed.Home(l.Scope, key).Server)-l.First] += weight
	})
	replication := p.replication()
	for slot, s := range l.Slots[:l.Primaries] {
		if s.Name == "" {
			continue
		}
		state := p.checks.status(slot)
		listed := api.ListedServer{Name: s.Name, Address: s.Address, Weight: s.Weight, State: state.label(),
			Share: float64(keys[slot]) / float64(total), Cleaning: slot < len(planned) && planned[slot].Leftovers}
		listed.Replication = replication[slot]
		if listed.State == "down" {
			listed.Reason, listed.Condition = state.Reason, state.condition
		}
		list.Servers = append(list.Servers, listed)
	}
	return list, nil
}

// ChangeServers implements api.Operator.
func (o *operator) ChangeServers(ctx context.Context, pool string, change api.ServerChange, preview bool) ([]api.Move, error) {
	if change.Action == api.ResetServers && change.Name == "" {
		return o.resetServers(ctx, pool, preview)
	}
	next := state.ListChange{Action: change.Action, Name: change.Name, Address: change.Address, Weight: change.Weight}
	next.Replicas = state.NewAddresses(change.Replicas...)
	if err := cmp.Or(checkListChange(&next), checkListedReplicas(change)); err != nil {
		return nil, api.Refused("%v", err)
	}
	if cfg := o.pools.cfg().Pools[pool]; cfg != nil && !cfg.IsManaged() {
		return nil, fixedServers(pool, cfg, len(o.pools.cfg().URLs) > 0, change)
	}
	c, err := o.controls(pool)
	if err != nil {
		return nil, err
	}
	f, ok := c.(*fleet.Fleet)
	switch {
	case !ok && (change.Action == state.SetReplicas || len(change.Replicas) > 0):
		return nil, change.EditInstead(pool)
	case !ok:
		return nil, c.ChangeList(ctx, next)
	}
	p := o.pools.pool(pool)
	if p == nil {
		return nil, api.NoPool(pool, o.pools.cfg().Pools)
	}
	if _, byName := config.MasterAt(change.Address); byName && !p.Config().BySentinel() {
		return nil, api.Refused("pool %q cannot find %s: set discovery: sentinel in the files of all proxies first", pool, change.Address)
	}
	if err := p.checkReplicasOf(ctx, next); err != nil {
		return nil, api.Refused("pool %q: %v", pool, err)
	}
	switch {
	case change.Action == state.SetReplicas && preview:
		api.TellCosts(ctx, p.listedRiskCosts(ctx, next))
		return nil, nil
	case change.Action == state.SetReplicas:
		o.pools.Tell(ctx, p.listedRiskCosts(ctx, next))
		return nil, c.ChangeList(ctx, next)
	}
	moves, err := movesIn(f.Layout(), &next, p.sampleFor(ctx, nil))
	if err != nil {
		return nil, api.Refused("pool %q: %v", pool, err)
	}
	costs, err := p.listCosts(ctx, f.Layout(), next)
	switch refusing := slices.IndexFunc(costs, func(c api.Cost) bool { return c.Confirm != "" }); {
	case err != nil:
		return nil, api.Refused("pool %q: %v", pool, err)
	case preview:
		api.TellCosts(ctx, costs)
		return moves, nil
	case refusing >= 0 && !change.Force:
		refusal := unconfirmed(costs[refusing])
		api.TellCosts(ctx, slices.Delete(costs, refusing, refusing+1))
		return nil, api.Refused("%s", refusal)
	}
	if servers, _, _, err := next.Apply(f.List()); err == nil && change.Force {
		to := state.Layout{Hashing: f.Layout().Hashing, Servers: servers}
		p.acceptDirectClients(ctx, p.Config(), to)
		p.showAcceptedClients(ctx, costs, to)
	}
	o.pools.Tell(ctx, confirmed(costs, api.CostParted))
	next.Stopped = change.Force && f.IsOut(next.Name)
	return moves, c.ChangeList(ctx, next)
}

// resetServers is ChangeServers for api.ResetServers.
func (o *operator) resetServers(ctx context.Context, pool string, preview bool) ([]api.Move, error) {
	p := o.pools.pool(pool)
	if p == nil {
		return nil, api.NoPool(pool, o.pools.cfg().Pools)
	}
	f, ok := p.rerouter.(*fleet.Fleet)
	if !ok {
		return nil, api.Refused("pool %q has no plan to give up, because it is no fleet's: change its nodes, then run ringmain reload", pool)
	}
	change, err := f.Reset(ctx, preview)
	if err != nil {
		return nil, err
	}
	return []api.Move{change}, nil
}

// fixedServers returns the refusal of a change in a pool that is not managed. fromURLs is set if the proxy has no file.
func fixedServers(pool string, cfg *config.Pool, fromURLs bool, change api.ServerChange) error {
	switch {
	case cfg.Embedded > 0:
		return api.Refused("pool %q has embedded servers: to use your own, replace pools.%[1]s.embedded by nodes in the configuration, then run ringmain reload", pool)
	case cfg.ByDNS(), cfg.ByCluster():
		return api.Refused("pool %q has discovery: %s, so change its servers there: Ringmain follows by itself", pool, cfg.Discovery)
	case fromURLs:
		return api.Refused("the servers of pool %q are this proxy's URLs, and other URLs would leave keys behind: start a member with --data, "+
			`and run the command there. See "From sidecars to a fleet" in docs/servers.md`, pool)
	case cfg.BySentinel():
		return api.Refused("the servers of pool %q are the primaries that Sentinel reports: change pools.%[1]s.nodes in the configuration, then run ringmain reload", pool)
	}
	return change.EditInstead(pool)
}

// checkListChange returns an error if a change has an invalid name, address or weight.
func checkListChange(c *state.ListChange) error {
	if (c.Action == state.AddServer || c.Action == state.MoveServer) && c.Address == "" {
		return state.Refusal{Reason: "an address is required"}
	}
	if c.Action == state.SetReplicas && c.Address != "" {
		return state.Refusal{Reason: "the action replicas takes no address: give each server as the parameter replica"}
	}
	if c.Action == state.FailOver {
		return state.Refusal{Reason: "a failover is no change of the list: use ringmain failover"}
	}
	if c.Action == state.Rebuild {
		return state.Refusal{Reason: "this is no change of the list: use ringmain " + c.Action}
	}
	if c.Action == state.WeighServer && c.Weight < 1 {
		return state.Refusal{Reason: "a weight of at least 1 is required"}
	}
	return config.CheckServer(c.Name, c.Address)
}

// checkListedReplicas returns an error if the replicas in a change are invalid.
func checkListedReplicas(c api.ServerChange) error {
	if len(c.Replicas) > 0 && c.Action != state.AddServer && c.Action != state.MoveServer && c.Action != state.SetReplicas {
		return state.Refusal{Reason: "replicas are only for the actions add, move and replicas"}
	}
	return config.CheckReplicas(c.Address, c.Replicas)
}

// movesIn returns which keys would move if the change c was applied to the list. Each element has the share of the keys that
// would move from one server to another.
func movesIn(current state.Layout, c *state.ListChange, keys sample.Sample) (_ []api.Move, err error) {
	next := current
	if next.Servers, _, _, err = c.Apply(current.Servers); err != nil {
		return nil, err
	}
	before, err := ownerIn(current)
	if err != nil {
		return nil, err
	}
	after, err := ownerIn(next.WithAnchorOf(current))
	if err != nil {
		return nil, err
	}
	counts := map[[2]string]int64{}
	total := keys.Each(sampleKeys, func(key []byte, weight int64) {
		if from, to := before(key), after(key); from != to {
			counts[[2]string{from, to}] += weight
		}
	})
	var moves []api.Move
	for m, n := range counts {
		moves = append(moves, api.Move{From: m[0], To: m[1], Share: float64(n) / float64(total)})
	}
	slices.SortFunc(moves, func(a, b api.Move) int { return cmp.Or(cmp.Compare(a.From, b.From), cmp.Compare(a.To, b.To)) })
	return moves, nil
}

// ownerIn returns a function that finds the name and the address of a key's owner in a layout.
func ownerIn(l state.Layout) (func(key []byte) string, error) {
	owner, err := l.Owner()
	if err != nil {
		return nil, err
	}
	return func(key []byte) string {
		s := l.Servers[owner(key)]
		if s.Name == s.Address {
			return s.Name
		}
		return s.Name + " at " + s.Address
	}, nil
}
