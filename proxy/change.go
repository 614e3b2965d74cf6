package proxy

import (
	"slices"

	"ringmain/internal/command"
	"ringmain/proxy/near"
	"ringmain/proxy/pubsub"
	"ringmain/proxy/servers"
	"ringmain/proxy/session"
	"ringmain/router"
)

// Change is a servers.Change that can also replace the near cache. Call near.Cache.Retire for the earlier cache before Prepare.
type Change struct {
	servers.Change
	// If RenewsNear is set, Near is the near cache after the change, or nil if there is none any more.
	RenewsNear bool
	Near       *near.Cache
}

// Prepare is the first step of a change, see servers.Set.Prepare. From now on, the loop reports its writes to the new near cache.
func (c *Core) Prepare(change *Change, ready func()) {
	if change.RenewsNear {
		c.UseNear(change.Near)
	}
	c.Servers.Prepare(&change.Change, ready)
}

// Commit is the second step of a change, see servers.Set.Commit. If a pool is replaced, its clients stay connected, and keep their
// subscriptions.
func (c *Core) Commit(change *Change) {
	for _, a := range change.Added {
		c.makeRoom(a)
		c.channels.Replace(a, a.Backends[0].Cluster)
	}
	for _, r := range change.Removed {
		c.channels.Leave(r.Numbers)
	}
	c.Servers.Commit(c.Events, &change.Change)
	c.channels.Moved() // a server may only have got another address
	for _, a := range change.Added {
		c.takeOver(a)
	}
	for _, r := range change.Removed {
		c.retireNumbers(r.Numbers)
	}
	if change.Added != nil {
		c.hedgers.Use(c.Events, c.Hedges, c.Backends)
	}
	if change.RenewsNear {
		c.TrackNear()
	}
}

// takeOver lets a pool that was just added take the place of its earlier version, if it has one.
func (c *Core) takeOver(a *servers.Addition) {
	if a.Former == nil {
		return
	}
	c.channels.Leave(a.Former)
	move := session.NewWritesMove(&c.Servers, a, a.Former)
	for _, s := range c.Sessions() {
		move.Apply(s.Writes())
	}
	c.retireNumbers(a.Former)
}

// makeRoom extends all slices that have an element for each server.
func (c *Core) makeRoom(a *servers.Addition) {
	cfg := *c.Config
	reused := min(len(a.Backends), len(cfg.Backends)-a.First)
	cfg.Backends = slices.Concat(cfg.Backends[:a.First], a.Backends, cfg.Backends[a.First+reused:])
	if cfg.Readers == nil {
		cfg.Readers = a.Readers // sessions only check whether this is nil
	}
	c.Config = &cfg
	c.hedgers.Grow(len(a.Backends) - reused)
	for _, s := range c.sessions() {
		s.Writes().RecordAgain()
		if s.Tracker() != nil {
			s.tracking().Grow(len(a.Backends) - reused)
		}
	}
}

// moveSubscriptions is called when clients may have to subscribe on the servers of another pool, or of another version of the
// pool. It moves the subscriptions of these clients. If a client is just changing its subscriptions, it is disconnected after the
// reply.
func (c *Core) moveSubscriptions() {
	for _, s := range c.sessions() {
		switch {
		case !pubsub.MustMove(s.pubsub()):
		case s.Suspended() && s.Last != nil && s.Last.Policy == command.Subscribe:
			s.Drain()
		default:
			pubsub.Move(s.pubsub())
		}
	}
}

// serverChanges implements servers.Observer. It updates subscriptions and tracked keys when servers change.
type serverChanges Core

// Replaced implements servers.Observer.
func (c *serverChanges) Replaced(server int32, name string) { c.channels.Rename(server, name) }

// Listed implements servers.Observer.
func (c *serverChanges) Listed(pool router.PoolPlaces) { c.channels.Listed(pool) }

// Moved implements servers.Observer. It makes the values in the near cache invalid. Clients that use CLIENT TRACKING in
// BCAST mode get connections to the new places. Clients that have selected a database are disconnected if this is no longer
// possible.
func (c *serverChanges) Moved() {
	c.channels.Moved()
	c.RegroupDebts()
	(*Core)(c).supplyScripts()
	if c.NearLoop != nil {
		c.NearLoop.Invalidate()
	}
	for _, s := range (*Core)(c).sessions() {
		s.Rescope()
		if !c.Servers.Snapshot().MaySelect(s.Scope(), s.Client().Database) {
			s.Drain()
		}
		if s.Tracker() != nil && s.Client().Tracking.Broadcast {
			s.tracking().TrackAll()
		}
	}
	(*Core)(c).moveSubscriptions()
}

// HashSlotMoved implements servers.Observer.
func (c *serverChanges) HashSlotMoved(first int32, hashSlot int) {
	c.channels.HashSlotMoved(first, hashSlot)
	(*Core)(c).hashSlotMoved()
}

// Flush implements servers.Observer.
func (c *serverChanges) Flush(numbers []int32, done func()) { c.channels.Flush(numbers, done) }

// Listen implements servers.Observer.
func (c *serverChanges) Listen(numbers []int32, done func()) { c.channels.Listen(numbers, done) }

// EndListen implements servers.Observer.
func (c *serverChanges) EndListen(numbers []int32) { c.channels.EndListen(numbers) }

// IsListening implements servers.Observer.
func (c *serverChanges) IsListening(numbers []int32) bool { return c.channels.IsListening(numbers) }

// hashSlotMoved is called when a hash slot of a Redis Cluster gets a new owner.
func (c *Core) hashSlotMoved() {
	for _, s := range c.Sessions() {
		if s.Tracker() != nil && c.Servers.Snapshot().UsesCluster(s.Scope()) {
			s.DropCached()
		}
	}
}
