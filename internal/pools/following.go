package pools

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/pools/follow"
	"ringmain/router"
)

// following says whether this proxy can follow other proxies to a new configuration.
type following struct {
	own     follow.Badge
	next    *config.Config
	pools   map[string]bool // the pools in which proxies can follow each other
	servers []follow.Server
	// refusal says why it cannot follow. If it can, refusal is nil, and badge is its new badge.
	refusal error
	badge   follow.Badge
}

// tryToFollow finds out whether this proxy can follow other proxies. gaining has the pools that get additional keys with the
// change c.
func (all *Pools) tryToFollow(ctx context.Context, c *Change, gaining []string) *following {
	f := &following{own: all.ownBadge(), next: c.next, pools: map[string]bool{}, refusal: follow.ErrNobody}
	placement := follow.PlacementOf(c.next)
	if placement == f.own.Placement {
		return f
	}
	servers := badgeServers(c.next, all.cfg())
	added := len(servers)
	for _, s := range servers {
		f.pools[s.pool] = true
	}
	for _, s := range badgeServers(all.cfg(), all.cfg()) {
		if !slices.Contains(servers, s) {
			servers = append(servers, s)
		}
	}
	f.servers = make([]follow.Server, len(servers))
	eachServer(servers, func(i int) {
		next := i < added
		badges, err := all.readBadges(ctx, c, servers[i], next)
		f.servers[i] = follow.Server{Name: servers[i].name, Next: next && slices.Contains(gaining, servers[i].pool), Badges: badges, Err: err}
	})
	f.badge, f.refusal = f.own.Follow(placement, time.Now(), f.servers)
	if f.refusal == nil {
		f.refusal = all.endLateWrites(ctx, c, servers, f.servers)
	}
	return f
}

// covers reports whether this proxy can use the next configuration of a pool without a search for old copies.
func (f *following) covers(pool string) bool { return f.refusal == nil && f.pools[pool] }

// nextBadge returns the badge of this proxy after the change. If the change moves no keys, it returns the zero Badge.
func (f *following) nextBadge() follow.Badge {
	placement := follow.PlacementOf(f.next)
	switch {
	case placement == f.own.Placement:
		return follow.Badge{}
	case f.refusal == nil:
		return f.badge
	}
	return f.own.Change(placement, time.Now(), f.servers)
}

// explain adds to the error err why this proxy cannot follow others. err says that there are old copies.
func (f *following) explain(err error) error {
	const dangerous = "So do not run ringmain clean: it would delete keys that clients of the other proxy have written"
	nobody := errors.Is(f.refusal, follow.ErrNobody)
	switch {
	case f.refusal == nil || !f.othersExist(), f.undoes():
		return err
	case !nobody:
		return fmt.Errorf("%w. Ringmain has not followed another proxy to this configuration, because %w. %s", err, f.refusal, dangerous)
	case f.othersUse(follow.PlacementOf(f.next)):
		return fmt.Errorf("%w. Another proxy already uses this configuration, but proxies cannot follow each other in this pool. %s", err, dangerous)
	case f.thirdExists():
		return fmt.Errorf("%w. Another proxy uses these servers with a different configuration: compare nodes, routes and the other settings that decide where keys are stored. %s", err, dangerous)
	}
	return err
}

// undoes reports whether the change returns to a configuration that this proxy has used not long ago. Its clients have perhaps
// changed keys since then, so the values at their earlier places may be old, even if other proxies use them.
func (f *following) undoes() bool { return f.own.CameFrom(follow.PlacementOf(f.next)) }

// othersExist reports whether other proxies use the servers.
func (f *following) othersExist() bool {
	return slices.ContainsFunc(f.servers, func(s follow.Server) bool { return len(s.Badges) > 0 })
}

// othersUse reports whether another proxy uses a placement.
func (f *following) othersUse(placement string) bool {
	return slices.ContainsFunc(f.servers, func(s follow.Server) bool { return uses(s.Badges, placement) })
}

// uses reports whether one of the badges is for a placement.
func uses(badges map[string]follow.Badge, placement string) bool {
	for _, b := range badges {
		if b.Placement == placement {
			return true
		}
	}
	return false
}

// thirdExists reports whether another proxy uses the servers with a placement that is neither the present nor the next one of this
// proxy.
func (f *following) thirdExists() bool {
	next := follow.PlacementOf(f.next)
	for _, s := range f.servers {
		for _, b := range s.Badges {
			if b.Placement != next && b.Placement != f.own.Placement {
				return true
			}
		}
	}
	return false
}

// BadgeAfter returns the badge that this proxy has after the change c, as a text. During an upgrade, the new process continues to
// show it, see Settings.Badge.
func (all *Pools) BadgeAfter(c *Change) string {
	if c.badge.Placement == "" {
		return all.badges.suffix()
	}
	return c.badge.String()
}

// gainingPools returns the pools that get additional keys with the configuration next, except for those that can have no old copies. It also
// returns the pools that begin to reroute.
func (all *Pools) gainingPools(next *config.Config) (gaining []string) {
	gaining = all.cfg().GainingPools(next)
	if all.cfg().FreesQuorumKeys(next) { // some keys leave their quorum, and can belong to any pool from then on
		gaining = slices.Sorted(maps.Keys(next.Pools))
	}
	for name := range next.Pools {
		if all.beginsToReroute(next, name) && !slices.Contains(gaining, name) {
			gaining = append(gaining, name)
		}
	}
	return slices.DeleteFunc(gaining, func(name string) bool { return all.startsEmpty(next.Pools[name], name) })
}

// beginsToReroute reports whether a pool does not reroute now, but does with the configuration next. Ringmain then deletes all keys on its
// servers that clients do not find there. Before that, it searches for such keys, because they can belong to another program.
func (all *Pools) beginsToReroute(next *config.Config, name string) bool {
	before := all.cfg().Pools[name]
	return before != nil && !before.Reroutes() && next.Pools[name].Reroutes()
}

// joinsRerouting reports whether a server would join a pool that reroutes with the configuration next. Such a server must have no data,
// because Ringmain does not know whether it is current.
func (all *Pools) joinsRerouting(next *config.Config, pool string, server router.Server) bool {
	before, p := all.cfg().Pools[pool], next.Pools[pool]
	return p.Reroutes() && !next.Topology.Shared() && (before == nil || !before.HasServer(config.Node{Name: server.Name, Address: server.Address}))
}

// startsEmpty reports whether a reload starts new embedded servers for the given version of a pool.
func (all *Pools) startsEmpty(next *config.Pool, name string) bool {
	before := all.cfg().Pools[name]
	return next.Embedded > 0 && (before == nil || before.Embedded != next.Embedded)
}
