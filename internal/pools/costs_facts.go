package pools

import (
	"context"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"ringmain/internal/backend"
	"ringmain/internal/config"
	"ringmain/internal/pools/cost"
	"ringmain/internal/pools/direct"
	"ringmain/internal/pools/follow"
	"ringmain/internal/redisconn"
	"ringmain/internal/state"
	"ringmain/internal/topology"
	"ringmain/internal/topology/layout"
	"ringmain/internal/topology/rerouting"
	"ringmain/proxy/fanout"
	"ringmain/proxy/scripts"
	"ringmain/proxy/settings"
)

// This file collects the facts of a cost.Change.

// ownKeys are the keys that Ringmain can have among those of a managed pool's clients.
var ownKeys = []string{state.MarkerKey, state.NoticeKey, state.CounterKey, state.FormatKey, arrivalKey}

// sideIn returns the servers of a layout. They have not been asked yet.
func sideIn(l *layout.Layout, cfg *config.Pool) cost.Side {
	placed := l.Snapshot()
	side := cost.Side{Database: cfg.Database, HashTag: cfg.HashTag, Spread: cfg.Spread, Anchor: cfg.AnchorName(), IsCluster: cfg.ByCluster()}
	side.Owner = func(key []byte) int { return int(placed.Home(l.Scope, key).Server) - l.First }
	for _, s := range l.Slots[:l.Primaries] {
		side.Servers = append(side.Servers, cost.Server{Name: s.Name, Address: s.Address, Keys: cost.Unknown})
	}
	return side
}

// managedSide is sideIn for the layout of a managed pool. It is empty if the layout is invalid.
func managedSide(l state.Layout) cost.Side {
	owner, err := l.Owner()
	if err != nil {
		return cost.Side{}
	}
	side := cost.Side{Owner: owner, HashTag: l.HashTag, Spread: l.Spread.Prefixes(), Anchor: l.AnchorName()}
	for _, s := range l.Servers {
		side.Servers = append(side.Servers, cost.Server{Name: s.Name, Address: s.Address, Keys: cost.Unknown})
	}
	return side
}

// present returns the servers in use, with what their health checks know.
func (p *pool) present() cost.Side {
	side := sideIn(p.Layout(), p.served())
	for slot := range side.Servers {
		s := &side.Servers[slot]
		if s.Name == "" {
			continue
		}
		s.RunID = p.Options[slot].Facts.Process()
		s.Down = p.checks.status(slot).label() != "up"
		if prober := p.checks.probers[slot].Load(); s.Down && prober != nil && prober.keys.Load() > 0 {
			s.Keys = prober.keys.Load()
		}
	}
	return side
}

// sideAfter returns the servers that a pool has after the change. It is empty if discovery does not tell whether they are others.
func (c *Change) sideAfter(ctx context.Context, name string) cost.Side {
	cfg, former := c.Next.Pools[name], c.from.pools[name]
	if cfg.IsManaged() {
		l := rerouting.LayoutOf(cfg)
		if former != nil && c.Next.Topology.Shared() {
			l.Servers = rerouting.ListOf(&config.Pool{Nodes: InFleetOrder(former.served(), cfg)})
		}
		return managedSide(l)
	}
	wanted := layout.FromFile(cfg)
	if cfg.Embedded == 0 && cfg.Discovery != "static" {
		if c.made[name] == nil {
			return former.present()
		}
		source := c.made[name].findServers(ctx)
		defer source.close()
		wanted = source.wanted()
		if len(wanted.Servers) == 0 && former != nil && former.Config().Discovery == cfg.Discovery {
			return cost.Side{}
		}
	}
	l, _, err := layout.New(c.from.Snapshot, c.Next, name, len(c.from.Backends), wanted, c.all.world.Now())
	if err != nil { // Prepare reports it
		return cost.Side{}
	}
	return sideIn(l, cfg)
}

// askAbout completes a change of the pool's servers. after leads to the new ones, which it has in the configuration next.
func (p *pool) askAbout(ctx context.Context, change *cost.Change, after *direct.Access, next *config.Config) {
	var q cost.Questions
	if p.Config().Managed || p.Config().Reroutes() {
		q.OwnKeys = ownKeys
	}
	isNew := func(s cost.Server) bool { return s.Address != "" && !p.hasAddress(s.Address) }
	if p.embedded == nil {
		q.IsOutsider = p.outsiders(next)
		q.Settings = slices.ContainsFunc(change.After.Servers, isNew)
	}
	if q.Settings {
		q.KnownScripts = p.knownScripts(ctx, rerouting.LayoutOf(after.Config))
	}
	cost.Ask(ctx, p.access.Load(), change.Before.Servers, q)
	if q.Settings || p.embedded != nil {
		cost.Ask(ctx, after, change.After.Servers, cost.Questions{OwnKeys: q.OwnKeys, Settings: q.Settings})
	}
	change.Sample = p.sampleFor(ctx, change.After.Spread)
	_ = p.addUses(ctx, change) // Permit asks again before a key moves
}

// outsiders returns the value of cost.Questions.IsOutsider for a change to the configuration next.
func (p *pool) outsiders(next *config.Config) func(string, follow.Badge) bool {
	cfg, placement := p.Config(), follow.PlacementOf(next)
	return func(incarnation string, badge follow.Badge) bool {
		switch {
		case incarnation == p.all.incarnation:
			return false
		case !cfg.IsManaged():
			return badge.Placement != placement
		case next.Topology.Shared(): // only proxies that do not manage the pool show a badge
			return badge.Placement != ""
		}
		return true
	}
}

// noteDays is for how many days of the past the notes of a pool are recognised among a server's scripts.
const noteDays = 1000

// knownScripts returns the digests of the scripts that this process can load on new servers, or that no client needs. to is the
// layout that the pool is to get.
func (p *pool) knownScripts(ctx context.Context, to state.Layout) (known []string) {
	if p.all.clients != nil {
		known = slices.Clone(p.all.clients.Scripts())
	}
	for _, text := range slices.Concat(topology.Scripts(), topology.ScriptsForLFU(),
		[]string{backend.RaiseCounter, fanout.FlushHome, direct.TrialScript, recordScript}) {
		digest := scripts.DigestOf([]byte(text))
		known = append(known, string(digest[:]))
	}
	for _, note := range settings.Notes() {
		known = append(known, note.Digest)
	}
	if now := p.all.world.Now(); p.rerouter != nil && isDurable(p.Config()) {
		known = append(known, cost.UsedTogether(p.name).Digests(now, noteDays)...)
		for _, note := range p.familyNotes(ctx) {
			known = append(known, note.Digests(now, noteDays)...)
		}
		inUse := state.Fingerprint(p.rerouter.Layout())
		for _, note := range cost.ConfirmationNotes(p.name, 1, inUse) {
			known = append(known, note.Digests(now, noteDays)...)
		}
		for _, note := range cost.ConfirmationNotes(p.name, cost.MaxConfirmations, inUse, state.Fingerprint(to)) {
			known = append(known, note.Digests(now, cost.RecentDays)...)
		}
		known = append(known, cost.LeftForCluster(p.name).Digests(now, noteDays)...)
		known = append(known, cost.SwitchedToCluster(p.name).Digests(now, noteDays)...)
		for _, node := range p.rerouter.Layout().Servers {
			days := siteDays // noteDays for every node would be too many digests in a large pool
			if _, isSite := p.all.together.sites.get(scripts.Site{Pool: p.name, Node: node.Name}); isSite {
				days = noteDays
			}
			known = append(known, cost.ScriptSite(p.name, node.Name).Digests(now, days)...)
		}
		for _, placement := range append(p.all.together.placements(), follow.PlacementOf(p.all.cfg())) {
			for _, round := range cost.Rounds(placement) {
				known = append(known, cost.Refused(round).Digests(now, refusalDays)...)
				known = append(known, cost.Accepted(round).Digests(now, refusalDays)...)
			}
		}
	}
	slices.Sort(known)
	return slices.Compact(known)
}

const (
	// The search for keys that change pools ends after departurePages on a server if it has found any, and otherwise after
	// departureTimeout.
	departurePages   = 20
	departureTimeout = 10 * time.Second
)

// departures counts the keys of a pool that the new routes give to other pools.
func (c *Change) departures(ctx context.Context, p *pool) (list []cost.Departure) {
	now := c.from.Config
	usesRoutes := func(l config.Listener) bool { return l.Pool == "" }
	if !slices.ContainsFunc(now.KeyListeners(), usesRoutes) || !slices.ContainsFunc(c.Next.KeyListeners(), usesRoutes) {
		return nil
	}
	takers := map[string]bool{}
	for _, r := range slices.Concat(now.Routes, c.Next.Routes, []config.Route{{}}) { // the empty Route stands for all other keys
		if to := c.Next.PoolFor(r.Prefix); now.PoolFor(r.Prefix) == p.name && to != p.name && to != "" {
			takers[to] = true
		}
	}
	if len(takers) == 0 {
		return nil
	}
	before := p.present()
	cost.Ask(ctx, p.access.Load(), before.Servers, cost.Questions{})
	for _, to := range slices.Sorted(maps.Keys(takers)) {
		after := c.sideAfter(ctx, to)
		cost.Ask(ctx, c.Access[to], after.Servers, cost.Questions{})
		keeps := cost.Keeps(before, after)
		d := p.countKeys(ctx, before.Servers, departurePages, func(server int, key string) bool {
			isVisible := now.PoolFor(key) == p.name && before.Owner([]byte(key)) == server
			return isVisible && c.Next.PoolFor(key) == to && !keeps(server, []byte(key))
		})
		d.To = to
		list = append(list, d)
	}
	return list
}

// hidden counts the keys of a pool that the new patterns give to a quorum. Counters are rare among keys, so a sample would not do.
func (c *Change) hidden(ctx context.Context, p *pool) cost.Departure {
	now := c.from.Config
	if !c.Next.FreesQuorumKeys(now) { // the way back would free them
		return cost.Departure{}
	}
	before, wasOnQuorum, isOnQuorum := p.present(), c.all.guard.QuorumKeys(now), c.all.guard.QuorumKeys(c.Next)
	return p.countKeys(ctx, before.Servers, math.MaxInt, func(server int, name string) bool {
		key := []byte(name)
		return isOnQuorum(key) && !wasOnQuorum(key) && before.Owner(key) == server
	})
}

// countKeys counts the wanted keys of clients on the pool's servers. It calls wanted from several goroutines. After enough pages of a
// server, it stops there if it has found any.
func (p *pool) countKeys(ctx context.Context, servers []cost.Server, enough int, wanted func(server int, key string) bool) (sum cost.Departure) {
	ctx, cancel := p.all.world.WithTimeout(ctx, departureTimeout)
	defer cancel()
	found := make([]cost.Departure, len(servers))
	direct.Each(p.all.world, servers, func(i int) {
		if servers[i].Name == "" {
			return
		}
		found[i].Partial = true
		if !servers[i].Down && servers[i].Address != "" {
			_ = p.access.Load().Do(ctx, servers[i].Address, func(client redisconn.Client) error { // an error leaves Partial set
				return countOn(ctx, client, p.Config(), enough, func(key string) bool { return wanted(i, key) }, &found[i])
			})
		}
	})
	for _, d := range found {
		sum.Keys += d.Keys
		sum.Partial = sum.Partial || d.Partial
	}
	return sum
}

// countOn is countKeys for one server. It clears found.Partial if it has seen all keys.
func countOn(ctx context.Context, client redisconn.Client, cfg *config.Pool, enough int, wanted func(key string) bool, found *cost.Departure) error {
	databases, err := direct.Databases(ctx, client)
	if err != nil {
		return err
	}
	pages := 0
	hasEnough := func() bool { return pages >= enough && found.Keys > 0 }
	for _, database := range slices.DeleteFunc(databases, func(database int) bool { return !holdsKeys(cfg, database) }) {
		if hasEnough() {
			return nil
		}
		for page, err := range direct.Scan(ctx, client, database, "") {
			for _, key := range page.Keys {
				if !strings.HasPrefix(key, config.Reserved) && wanted(key) {
					found.Keys++
				}
			}
			if pages++; err != nil || !page.Last && hasEnough() {
				return err
			}
		}
	}
	found.Partial = false
	return nil
}
