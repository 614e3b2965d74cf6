package copies

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/peers"
	"ringmain/internal/pools/direct"
	"ringmain/internal/pools/follow"
	"ringmain/internal/redisconn"
	"ringmain/router"
)

// Several proxies can share the servers of a pool. Package follow explains how they show each other which configuration
// they use: each proxy has a badge in the names of its connections for health checks.

// badges has the badge of this proxy. Any goroutine may call its methods.
type badges struct {
	now     func() time.Time
	started time.Time
	mu      sync.Mutex
	// own is the zero Badge until this proxy has read the badges of the other proxies, see Guard.LearnBadges.
	own follow.Badge
	// heard has the badges that were read until then.
	heard map[badgeServer]follow.Server
	clean cleanPool // see cleaned
}

// cleanPool is a pool without old copies that clients would see with a placement, at a certain time.
type cleanPool struct {
	pool, placement string
	at              time.Time
}

func newBadges(now func() time.Time) *badges {
	return &badges{now: now, started: now(), heard: map[badgeServer]follow.Server{}}
}

// suffix returns the badge in the form in which the names of connections contain it.
func (b *badges) suffix() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.own.String()
}

// cleaned records that ringmain clean has deleted all old copies in a pool that clients would see with a placement.
func (b *badges) cleaned(pool, placement string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.clean = cleanPool{pool, placement, b.now()}
}

// wasCleaned reports whether the method cleaned was called not long ago. Keys that have appeared since then are from other proxies
// that use this placement.
func (b *badges) wasCleaned(pool, placement string) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.clean.pool == pool && b.clean.placement == placement && b.now().Sub(b.clean.at) < follow.MaxAge
}

// set replaces the badge.
func (b *badges) set(own follow.Badge) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.own = own
}

// badgeServer is a server on which proxies show their badges.
type badgeServer struct{ pool, name, address string }

// badgeServers returns all servers on which a proxy with the configuration cfg shows its badge. present is the configuration in
// force. If a pool of cfg has a server that now belongs to a pool that reroutes, badgeServers leaves out this pool: the name of
// the connection would look like that of another proxy, and then rerouting would end.
func badgeServers(cfg, present *config.Config) (list []badgeServer) {
	rerouted := map[string]bool{} // by address
	for _, p := range present.Pools {
		for _, n := range p.Nodes {
			rerouted[n.Address] = rerouted[n.Address] || p.IsManaged()
		}
	}
	for _, name := range slices.Sorted(maps.Keys(cfg.Pools)) {
		p := cfg.Pools[name]
		if !p.UsesListedServers() || slices.ContainsFunc(p.Nodes, func(n config.Node) bool { return rerouted[n.Address] }) {
			continue
		}
		for _, n := range p.Nodes {
			list = append(list, badgeServer{name, n.Name, n.Address})
		}
	}
	return list
}

// A proxy that has just started reads the badges on all servers. If some servers do not answer within startTime, it does
// not wait for them.
const startTime = 10 * time.Second

// LearnBadges is called after each successful probe of a server. While the badge of this proxy is not known, it reads the badges of the
// other proxies with clientList, which returns the server's reply to CLIENT LIST.
func (g *Guard) LearnBadges(s router.Server, clientList func() (string, error)) {
	b := g.badges
	if b.suffix() != "" {
		return
	}
	server, cfg := badgeServer{s.Pool, s.Name, s.Address}, g.Proxy.Present().Config
	if listed := badgeServers(cfg, cfg); len(listed) == 0 {
		g.ownBadge() // there are no badges to read first
		return
	} else if !slices.Contains(listed, server) { // for example a replica
		return
	}
	b.mu.Lock()
	_, known := b.heard[server]
	b.mu.Unlock()
	var read follow.Server
	if !known {
		list, err := clientList()
		read = follow.Server{Name: server.name, Badges: follow.BadgesIn(list, g.Incarnation), Err: err}
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.own.Placement != "" { // set in the meantime
		return
	}
	if !known {
		b.heard[server] = read
	}
	b.begin(cfg, b.now().Sub(b.started) > startTime)
}

// begin sets the first badge of this proxy if all servers have been asked. If now is set, it does not wait for the others.
// The badge must not be set yet, and mu must be locked.
func (b *badges) begin(cfg *config.Config, now bool) {
	var heard []follow.Server
	for _, server := range badgeServers(cfg, cfg) {
		s, known := b.heard[server]
		if !known {
			if !now {
				return
			}
			s.Err = errors.New("has not answered yet")
		}
		heard = append(heard, s)
	}
	b.own, b.heard = follow.Start(follow.PlacementOf(cfg), b.started, heard), nil
}

// ownBadge returns the badge of this proxy. If it has not read all badges of other proxies yet, it does not wait for them.
func (g *Guard) ownBadge() follow.Badge {
	cfg := g.Proxy.Present().Config
	g.badges.mu.Lock()
	defer g.badges.mu.Unlock()
	if g.badges.own.Placement == "" {
		g.badges.begin(cfg, true)
	}
	return g.badges.own
}

// badgeClient returns a client for a server. If next is set, the client uses the settings of the change, otherwise those of
// the configuration in force. The name of its connection contains the badge of this proxy. The context of the result ends
// when the server should have answered. The caller must call cancel, and close the client.
func (c *Change) badgeClient(ctx context.Context, server badgeServer, next bool) (limited context.Context, cancel func(), client redisconn.Client) {
	access := c.now.Access
	if next {
		access = c.Access
	}
	t := access[server.pool].Target(server.address)
	t.NameSuffix = c.g.Badge
	limited, cancel = c.g.World.WithTimeout(ctx, t.Timeout)
	return limited, cancel, redisconn.New(t)
}

// readBadges reads the badges of the other proxies on a server. The parameters are those of badgeClient.
func (c *Change) readBadges(ctx context.Context, server badgeServer, next bool) (map[string]follow.Badge, error) {
	ctx, cancel, client := c.badgeClient(ctx, server, next)
	defer cancel()
	defer func() { _ = client.Close() }()
	list, err := client.ClientList(ctx).Result()
	if err == nil && !peers.Has(list, func(id peers.Identity) bool { return id.Owner == c.g.Incarnation }) {
		err = errors.New("the server refuses CLIENT SETNAME")
	}
	return follow.BadgesIn(list, c.g.Incarnation), err
}

// ShowBadge is called before event loops use the change. It shows the new badge of this proxy on all servers, so that other
// proxies can follow as soon as they find keys that clients of this proxy have written. If a server does not answer,
// ShowBadge waits no longer than health.timeout. When the change is complete, the caller must call the returned function.
func (c *Change) ShowBadge(ctx context.Context) (complete func()) {
	if c.badge.Placement == "" {
		return func() {}
	}
	c.g.badges.set(c.badge)
	servers := badgeServers(c.Next, c.now.Config)
	clients := make([]redisconn.Client, len(servers)) // the health checks have no connections to new servers yet
	direct.Each(c.g.World, servers, func(i int) {
		ctx, cancel, client := c.badgeClient(ctx, servers[i], true)
		defer cancel()
		if err := client.Ping(ctx).Err(); err != nil && !isReply(err) { // others then cannot follow this proxy, and search for old copies
			_ = client.Close()
			return
		}
		clients[i] = client
	})
	return func() {
		direct.Each(c.g.World, servers, func(i int) {
			if clients[i] != nil {
				c.g.Proxy.ShowBadge(ctx, servers[i].pool, servers[i].address)
				_ = clients[i].Close()
			}
		})
	}
}

// endLateWrites is called before this proxy follows another one. It makes servers of the change close connections that this
// proxy has closed, see Guard.endLateWrites. Both lists have the same servers.
func (c *Change) endLateWrites(ctx context.Context, servers []badgeServer, read []follow.Server) error {
	kills := c.g.pendingKills(ctx)
	if len(kills) == 0 {
		return nil
	}
	errs := make([]error, len(servers))
	direct.Each(c.g.World, servers, func(i int) {
		if !read[i].Next {
			return
		}
		ctx, cancel, client := c.badgeClient(ctx, servers[i], true)
		defer cancel()
		defer func() { _ = client.Close() }()
		process, err := processOf(ctx, client)
		if err == nil {
			err = c.g.endLateWrites(ctx, client, process, kills)
		}
		if err != nil {
			errs[i] = fmt.Errorf("late writes may still arrive on %s: %w", servers[i].name, err)
		}
	})
	return errors.Join(errs...)
}
