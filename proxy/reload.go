package proxy

import (
	"slices"

	"ringmain/internal/command"
	"ringmain/proxy/channels"
	"ringmain/proxy/servers"
	"ringmain/proxy/wait"
	"ringmain/router"
)

// AddPool adds a pool, which no route uses yet.
func (c *Core) AddPool(a *servers.Addition) {
	c.makeRoom(a)
	c.Servers.AddPool(c.loop, a)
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
	for _, s := range c.sessions {
		s.written.RecordAgain()
		if s.tracking != nil {
			s.tracking.Grow(len(a.Backends) - reused)
		}
	}
}

// ReplacePool replaces a pool by another version of it. Its clients stay connected, and keep their subscriptions. See
// servers.Set.ReplacePool.
func (c *Core) ReplacePool(a *servers.Addition, former []int32, reason string) {
	c.makeRoom(a)
	c.Servers.ReplacePool(c.loop, a, former, reason)
	c.channels.Leave(former)
	move := wait.NewMove(&c.Servers, a, former)
	for _, s := range c.sessions {
		move.Apply(&s.written)
	}
	c.retireNumbers(former)
}

// moveSubscriptions is called when clients may have to subscribe on the servers of another pool, or of another version of the
// pool. It moves the subscriptions of these clients. If a client is just changing its subscriptions, it is disconnected after the
// reply.
func (c *Core) moveSubscriptions() {
	for _, s := range slices.Clone(c.sessions) {
		switch {
		case !channels.MustMove(s.host()):
		case s.waits.has(forReply) && s.last != nil && s.last.Policy == command.Subscribe:
			s.drain()
		default:
			channels.Move(s.host())
		}
	}
}

// RemovePool removes a pool that neither routes nor listeners use. See servers.Set.RemovePool.
func (c *Core) RemovePool(pool router.Scope, numbers []int32, reason string) {
	c.channels.Leave(numbers)
	c.Servers.RemovePool(pool, numbers, reason)
	c.retireNumbers(numbers)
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
	if c.near != nil {
		c.near.Invalidate()
	}
	for _, s := range slices.Clone(c.sessions) {
		if s.tenant != nil {
			s.scope = c.Servers.Snapshot().Narrow(s.listenerScope, s.tenant.Prefix())
		}
		if !c.Servers.Snapshot().MaySelect(s.scope, s.client.Database) {
			s.drain()
		}
		if s.tracking != nil && s.client.Tracking.Broadcast {
			s.tracking.TrackAll()
		}
	}
	(*Core)(c).moveSubscriptions()
}

// HashSlotMoved implements servers.Observer.
func (c *serverChanges) HashSlotMoved(first int32, hashSlot int) {
	c.channels.HashSlotMoved(first, hashSlot)
	(*Core)(c).hashSlotMoved()
}
