package pools

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"

	"ringmain/health"
	"ringmain/internal/config"
	"ringmain/internal/pools/follow"
	"ringmain/internal/pools/topology"
)

// Several proxies can share the servers of a pool. Package follow explains how they show each other which configuration
// they use: each proxy has a badge in the names of its connections for health checks.

// badges has the badge of this proxy. Any goroutine may call its methods.
type badges struct {
	started time.Time
	mu      sync.Mutex
	// own is the zero Badge until this proxy has read the badges of the other proxies, see checker.learnBadges.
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

func newBadges() *badges { return &badges{started: time.Now(), heard: map[badgeServer]follow.Server{}} }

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
	b.clean = cleanPool{pool, placement, time.Now()}
}

// wasCleaned reports whether the method cleaned was called not long ago. Keys that have appeared since then are from other proxies
// that use this placement.
func (b *badges) wasCleaned(pool, placement string) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.clean.pool == pool && b.clean.placement == placement && time.Since(b.clean.at) < follow.MaxAge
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
			rerouted[n.Address] = rerouted[n.Address] || p.Reroutes()
		}
	}
	for name, p := range cfg.Pools {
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

// learnBadges is called after each successful probe. While the badge of this proxy is not known, it reads the badges of the
// other proxies on the connection of the probe.
func (h *checker) learnBadges(ctx context.Context, i int, p *prober) {
	b, cfg := h.pools.badges, h.pools.cfg()
	if b.suffix() != "" {
		return
	}
	server := badgeServer{h.servers().options[i].Pool, h.serverNames()[i], p.address}
	if listed := badgeServers(cfg, cfg); len(listed) == 0 {
		h.pools.ownBadge() // there are no badges to read first
		return
	} else if !slices.Contains(listed, server) { // for example a replica
		return
	}
	b.mu.Lock()
	_, known := b.heard[server]
	b.mu.Unlock()
	var read follow.Server
	if !known {
		list, err := p.ClientList(ctx)
		read = follow.Server{Name: server.name, Badges: follow.BadgesIn(list, h.pools.incarnation), Err: err}
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.own.Placement != "" { // set in the meantime
		return
	}
	if !known {
		b.heard[server] = read
	}
	b.begin(cfg, time.Since(b.started) > startTime)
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
func (all *Pools) ownBadge() follow.Badge {
	all.badges.mu.Lock()
	defer all.badges.mu.Unlock()
	if all.badges.own.Placement == "" {
		all.badges.begin(all.cfg(), true)
	}
	return all.badges.own
}

// badgeClient returns a client for a server. If next is set, the client uses the settings of the change c, otherwise those of
// the configuration in force. The name of its connection contains the badge of this proxy. The context of the result ends
// when the server should have answered. The caller must call cancel, and close the client.
func (all *Pools) badgeClient(ctx context.Context, c *Change, server badgeServer, next bool) (limited context.Context, cancel func(), client *redis.Client) {
	cfg, certificates := all.cfg().Pools[server.pool], all.servers().certificates[server.pool]
	if next {
		cfg = c.next.Pools[server.pool]
		if c.isNew(all.cfg(), server.pool) {
			certificates = c.certificates[server.pool]
		}
	}
	t := all.directTarget(server.pool, cfg, certificates, server.address)
	t.NameSuffix = all.badges.suffix
	limited, cancel = context.WithTimeout(ctx, t.Timeout)
	return limited, cancel, health.NewClient(t)
}

// readBadges reads the badges of the other proxies on a server. The parameters are those of badgeClient.
func (all *Pools) readBadges(ctx context.Context, c *Change, server badgeServer, next bool) (map[string]follow.Badge, error) {
	ctx, cancel, client := all.badgeClient(ctx, c, server, next)
	defer cancel()
	defer func() { _ = client.Close() }()
	list, err := client.ClientList(ctx).Result()
	if err == nil && !strings.Contains(list, " name="+topology.NamePrefix+all.incarnation) {
		err = errors.New("the server refuses CLIENT SETNAME")
	}
	return follow.BadgesIn(list, all.incarnation), err
}

// showBadge is called before event loops use the change c. It shows the new badge of this proxy on all servers, so that other
// proxies can follow as soon as they find keys that clients of this proxy have written. If a server does not answer,
// showBadge waits no longer than health.timeout. When the change is complete, the caller must call the returned function.
func (all *Pools) showBadge(ctx context.Context, c *Change) (complete func()) {
	if c.badge.Placement == "" {
		return func() {}
	}
	all.badges.set(c.badge)
	servers := badgeServers(c.next, all.cfg())
	clients := make([]*redis.Client, len(servers)) // the health checks have no connections to new servers yet
	eachServer(servers, func(i int) {
		ctx, cancel, client := all.badgeClient(ctx, c, servers[i], true)
		defer cancel()
		var reply redis.Error
		if err := client.Ping(ctx).Err(); err != nil && !errors.As(err, &reply) { // others then cannot follow this proxy, and search for old copies
			_ = client.Close()
			return
		}
		clients[i] = client
	})
	return func() {
		eachServer(servers, func(i int) {
			if clients[i] != nil {
				all.health.rename(ctx, servers[i])
				_ = clients[i].Close()
			}
		})
	}
}

// rename makes the connection for the health checks of a server show the present badge.
func (h *checker) rename(ctx context.Context, server badgeServer) {
	w := h.check(server.pool)
	if w == nil {
		return
	}
	for k := range w.probers {
		p := w.probers[k].Load()
		if p == nil || p.address != server.address {
			continue
		}
		p.mu.Lock()
		connected := p.Rename(ctx)
		p.mu.Unlock()
		if !connected {
			h.probeWith(ctx, w, k, p) // opens the connection
		}
	}
}

// eachServer calls f with the index of each server, for several servers at the same time.
func eachServer[S any](servers []S, f func(i int)) {
	var work sync.WaitGroup
	asking := make(chan struct{}, maxAsked)
	for i := range servers {
		asking <- struct{}{}
		work.Go(func() {
			defer func() { <-asking }()
			f(i)
		})
	}
	work.Wait()
}

// endLateWrites is called before this proxy follows another one. It makes servers of the change c close connections that this
// proxy has closed, see copySearch.endLateWrites. Both lists have the same servers.
func (all *Pools) endLateWrites(ctx context.Context, c *Change, servers []badgeServer, read []follow.Server) error {
	search := &copySearch{all: all, kills: all.pendingKills(ctx)}
	if len(search.kills) == 0 {
		return nil
	}
	errs := make([]error, len(servers))
	eachServer(servers, func(i int) {
		if !read[i].Next {
			return
		}
		ctx, cancel, client := all.badgeClient(ctx, c, servers[i], true)
		defer cancel()
		defer func() { _ = client.Close() }()
		process, err := processOf(ctx, client)
		if err == nil {
			err = search.endLateWrites(ctx, client, process)
		}
		if err != nil {
			errs[i] = fmt.Errorf("late writes may still arrive on %s: %w", servers[i].name, err)
		}
	})
	return errors.Join(errs...)
}
