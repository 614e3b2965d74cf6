package pools

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"ringmain/internal/config"
	"ringmain/internal/fleet/patterns"
	"ringmain/internal/pace"
	"ringmain/internal/pools/copies"
	"ringmain/internal/pools/direct"
	"ringmain/internal/pools/follow"
	"ringmain/internal/pools/pipeline"
	"ringmain/internal/topology"
	"ringmain/internal/topology/layout"
	"ringmain/internal/topology/rerouting"
	"ringmain/router"
)

// Change is a new configuration. Check makes it, Prepare does all that can still fail, and Use applies it.
type Change struct {
	// Change.Next has the primaries in use, see primaries.go. written is the configuration that comes into force.
	copies.Change
	written  *config.Config
	all      *Pools
	from     *version
	made     map[string]*pool // the pools that the change adds or replaces
	forced   bool             // the operator has used --force
	upgrades bool             // a new process will use the configuration
	keeps    map[string]bool  // the pools of a sole proxy whose keys move with the change
	// drafts has the Access that each pool gets. Change.Access also has removed entries of addresses, so that no check sends the pool's
	// password to a server that leaves.
	drafts map[string]*direct.Access

	plan      *pipeline.Change // from Prepare on
	next      *version         // from Prepare on
	aimed     []*pool          // from Prepare on, see keepControllers
	frozen    []*rerouting.Sole
	handovers []*handover
}

// newChange compares a new configuration with the one in force, and reads the certificates that it needs.
func (all *Pools) newChange(next *config.Config) (*Change, error) {
	c := &Change{all: all, from: all.current.Load(), made: map[string]*pool{}, keeps: map[string]bool{}}
	c.written = next
	c.Next = c.from.withPrimaries(next)
	c.Access = map[string]*direct.Access{}
	c.Locate = c.locate
	fresh := c.from.NewPools(next)
	for name, cfg := range c.Next.Pools {
		if !slices.Contains(fresh, name) {
			a, err := c.from.pools[name].access.Load().WithAddresses(cfg, all.log)
			if err != nil {
				return nil, err
			}
			c.Access[name] = a.WithLogins(all.passwords.Draft)
			continue
		}
		p, err := all.newPool(name, next)
		if err != nil {
			return nil, err
		}
		c.made[name] = p
		c.Access[name] = accessWith(p.access.Load(), cfg)
	}
	c.drafts = maps.Clone(c.Access)
	for name, draft := range c.drafts {
		if p := c.from.pools[name]; p != nil && draft.Config.Discovery == "static" {
			c.Access[name] = draft.Remembering(p.access.Load())
		}
	}
	all.guard.Review(&c.Change)
	return c, nil
}

// replaced returns the pools in force that the change replaces by new versions, in the order of their names.
func (c *Change) replaced() (list []*pool) {
	for _, name := range slices.Sorted(maps.Keys(c.made)) {
		if p := c.from.pools[name]; p != nil {
			list = append(list, p)
		}
	}
	return list
}

// locate implements copies.Change.Locate.
func (c *Change) locate(ctx context.Context, name string) []router.Server {
	cfg, p := c.Next.Pools[name], c.made[name]
	switch {
	case cfg.Embedded == 0 && cfg.Discovery == "static", cfg.IsManaged():
		return nil
	case p == nil || cfg.Embedded > 0: // new embedded servers are never searched
		return guarded{c.all}.Present().Primaries(name)
	}
	s := p.findServers(ctx)
	defer s.close()
	return s.wanted().Placed()
}

// Check returns an error if the pools cannot use a new configuration. Unless force is set, it also searches the servers for old
// copies of keys that clients would see again, see copies.Change.Check.
func (all *Pools) Check(ctx context.Context, next *config.Config, force bool) (*Change, error) {
	c, err := all.newChange(next)
	if err != nil {
		return nil, err
	}
	c.forced = force
	return c, c.check(ctx)
}

// CheckUpgrade is like Check, but a new process will use the configuration. Its embedded servers have no data at first.
func (all *Pools) CheckUpgrade(ctx context.Context, next *config.Config) (*Change, error) {
	c, err := all.newChange(next)
	if err != nil {
		return nil, err
	}
	c.upgrades = true
	if err := c.checkRecordIsFound(); err != nil {
		return nil, err
	}
	c.Gaining = slices.DeleteFunc(c.Gaining, func(name string) bool { return next.Pools[name].Embedded > 0 })
	return c, c.check(ctx)
}

// check does the work of Check.
func (c *Change) check(ctx context.Context) error {
	if c.Next.FollowsFromURLs() { // the fleet's coordinator has judged the data
		return nil
	}
	for name, p := range inOrder(c.from.pools) {
		if l, next := p.Layout(), c.Next.Pools[name]; l.Source == layout.File && next != nil && c.made[name] == nil {
			if err := l.Fits(len(next.Nodes)); err != nil { // before the search, which can take long
				return err
			}
		}
	}
	c.findMoved(ctx)
	if !c.forced { // first, because the other checks would only find that servers do not answer
		if err := c.tryAccess(ctx); err != nil {
			return err
		}
	}
	if err := cmp.Or(c.checkGivenAway(), c.checkNodesStayWhole(), c.checkKeepData(), c.checkNewRefuges(ctx, c.forced)); err != nil {
		return err
	}
	if err := c.findKeeping(ctx); err != nil {
		return err
	}
	if c.forced { // nothing is refused, but servers with data that the checks would have protected wait for ringmain adopt
		for _, name := range slices.Sorted(maps.Keys(c.Next.Pools)) {
			_ = c.awaitCleaning(ctx, name)
		}
		c.Force(ctx)
		return nil
	}
	if err := c.from.Config.CheckEndOfRerouting(c.Next, c.Gaining); err != nil {
		return err
	}
	if err := c.checkNewReplicas(ctx); err != nil {
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(c.Next.Pools)) {
		if err := c.checkRerouting(ctx, name); err != nil {
			return err
		}
	}
	return c.Change.Check(ctx)
}

// Prepare finds the servers of new pools, plans the change, and hands keys over. If it returns nil, the caller must call Use soon. After an error,
// nothing has changed.
func (all *Pools) Prepare(ctx context.Context, c *Change) (err error) {
	c.keepControllers()
	for _, p := range c.replaced() {
		// Otherwise, the new version could begin with servers that this one has already left.
		all.world.Wait(context.Background(), pace.Never, p.turn)
	}
	defer func() {
		if err != nil {
			c.discard()
		}
	}()
	keepers := map[string]pipeline.Keeper{}
	for name, p := range inOrder(c.made) {
		keepers[name] = p
		if err := p.openEmbedded(c.from.pools[name]); err != nil {
			return err
		}
	}
	finding := pace.Group{World: all.world}
	for _, p := range inOrder(c.made) {
		finding.Go(func() { p.source = p.findServers(ctx) })
	}
	finding.Wait()
	if c.plan, err = all.pipeline.Plan(c.from.Table, c.written, keepers); err != nil {
		return err
	}
	c.next = &version{Table: c.plan.Next, pools: map[string]*pool{}, invalidated: c.from.invalidated}
	maps.Copy(c.next.pools, c.from.pools)
	for name, p := range inOrder(c.made) {
		p.place(c.next.Pools[name])
		c.next.pools[name] = p
	}
	if err := c.checkNewRefuges(ctx, true); err != nil { // once more, because the search for old copies can have taken long
		return err
	}
	if err := c.freeze(ctx); err != nil {
		return err
	}
	return c.handOver(ctx)
}

// discard undoes Prepare.
func (c *Change) discard() {
	c.unfreeze()
	for _, p := range c.replaced() {
		p.turn <- struct{}{}
	}
	for name, p := range inOrder(c.made) {
		p.closeEmbedded(c.from.pools[name])
		if p.source != nil {
			p.source.close()
		}
	}
}

// Use makes all event loops use another configuration. After this call, the caller must pass the result of Configure to them. When
// the clients of all removed listeners are disconnected, the caller must also call RemoveUnused, and then Change.AwaitBinding.
func (all *Pools) Use(c *Change) {
	defer c.ShowBadge(all.loops.ctx)()
	all.changePatterns(all.loops.ctx, func(t *patterns.Table) { t.BeginReload(patterns.FileOf(c.Next, nil)) })
	c.noteGains()
	all.apply(c)
	all.showPatterns(c)
	c.recordRoutes()
	all.Await()
	if follow.PlacementOf(c.from.Config) != follow.PlacementOf(c.Next) || !slices.Equal(c.from.Config.Accept, c.Next.Accept) {
		all.guard.Resample()
	}
	select {
	case all.reloaded <- struct{}{}:
	default:
	}
}

// apply stops the pools that a change replaces, lets the pipeline change the event loops, and starts the new pools.
func (all *Pools) apply(c *Change) {
	finals := map[string]*topology.Final{}
	for _, p := range c.replaced() {
		finals[p.name] = p.stop(c)
	}
	kept := map[string]*direct.Access{}
	for name, p := range inOrder(c.from.pools) {
		if c.Next.Pools[name] == nil {
			p.watching.stop() // a new pool that reroutes the same servers would mistake the health checks for another proxy
		} else if c.made[name] == nil {
			kept[name] = p.admitAddresses(accessWith(c.drafts[name], c.written.Pools[name]))
		}
	}
	committed := all.pipeline.Apply(c.plan, func() {
		c.resume() // the pipeline holds the commands now
		for name, p := range inOrder(c.made) {
			p.open(rerouting.Handover{Previous: finals[name], Forced: c.forced}, c.from.pools[name])
		}
		if c.from.Near != nil && c.next.Near != c.from.Near { // no loop uses that cache any more, so its counter is final
			c.next.invalidated = c.from.nearStats().Invalidated
		}
		all.current.Store(c.next)
	})
	if !committed {
		c.discard() // the process stops
		return
	}
	for _, name := range slices.Sorted(maps.Keys(c.Next.Pools)) {
		if p := c.next.pools[name]; c.made[name] == nil {
			p.configure(kept[name])
		} else {
			p.start()
		}
	}
	c.aim()
	for _, p := range c.replaced() {
		p.closeEmbedded(c.made[p.name])
		all.log.Info("pool replaced, because its settings have changed", "pool", p.name)
	}
}

// RemoveUnused removes all pools that the configuration in force no longer contains. The clients of these pools must
// already be disconnected, but some of their commands may still be pending. So RemoveUnused first waits for all replies
// from the servers of these pools. It also ends the refusals that only the earlier configuration has needed.
func (all *Pools) RemoveUnused() {
	from := all.current.Load()
	all.changePatterns(all.loops.ctx, func(t *patterns.Table) { t.EndReload(func(pool string) bool { return from.Config.Pools[pool] != nil }) })
	plan := from.PlanRemoval()
	if plan == nil {
		return
	}
	next := &version{Table: plan.Next, pools: maps.Clone(from.pools), invalidated: from.invalidated}
	for name, p := range inOrder(from.pools) {
		if plan.Next.Pools[name] == nil {
			p.stop(nil)
			delete(next.pools, name)
			defer all.log.Info("pool removed", "pool", name)
			defer p.closeEmbedded(nil)
		}
	}
	all.pipeline.Apply(plan, func() { all.current.Store(next) })
}
