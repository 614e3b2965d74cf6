package copies

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"

	"ringmain/internal/config"
	"ringmain/internal/fleet/patterns"
	"ringmain/internal/peers"
	"ringmain/internal/pools/direct"
	"ringmain/internal/pools/follow"
	"ringmain/internal/redisconn"
	"ringmain/router"
)

// FindCounters is FindKeys for the ordinary keys of counters, which must not be missed. It returns the first reason why it may have. With
// anySize, no database is too large.
func (g *Guard) FindCounters(ctx context.Context, pools []string, anySize bool, match string, wanted func(key []byte) bool, found func(name string)) error {
	limit := maxSearched
	if anySize {
		limit = math.MaxInt
	}
	before, err := g.Proxy.Snapshot(ctx)
	if err != nil {
		return err
	}
	now := g.Proxy.Present()
	if err := g.onPrimaries(ctx, now, pools, func(pool string, client redisconn.Client) error {
		return findKeys(ctx, client, now.Config.Pools[pool], now.Config.DatabaseSet(), limit, match, wanted, func(name string, _ int64) { found(name) })
	}); err != nil {
		return err
	}
	after, err := g.Proxy.Snapshot(ctx)
	if err == nil && after != before {
		return errors.New("the servers in use have changed during the search")
	}
	return err
}

// FindCountersOn is FindCounters for one server of the pool p, whatever its size. listed are the databases that have counters.
func FindCountersOn(ctx context.Context, client redisconn.Client, p *config.Pool, listed router.Databases, match string,
	wanted func(key []byte) bool, found func(name string)) error {
	return findKeys(ctx, client, p, listed, math.MaxInt, match, wanted, func(name string, _ int64) { found(name) })
}

// CheckPatterns returns an error unless all other proxies on the servers of some pools have the patterns with this digest. ignorersIn
// is for the pools of fleets, whose proxies need not have them. It returns false for other pools.
func (g *Guard) CheckPatterns(ctx context.Context, pools []string, digest string, ignorersIn func(pool, clientList string) (hosts []string, inFleet bool)) error {
	now := g.Proxy.Present()
	pools = slices.DeleteFunc(slices.Clone(pools), func(pool string) bool { return now.Config.Pools[pool] != nil && now.Config.Pools[pool].Embedded > 0 })
	return g.onPrimaries(ctx, now, pools, func(pool string, client redisconn.Client) error {
		list, err := clientList(ctx, client, now.Access[pool])
		if err != nil {
			return err
		}
		hosts, inFleet := ignorersIn(pool, list)
		switch {
		case inFleet && len(hosts) > 0:
			return fmt.Errorf("the proxy at %s may ignore the patterns: it follows no plan", hosts[0])
		case inFleet:
			return nil
		}
		if address, found := g.otherPatternsIn(list, digest, now.Access[pool], now); found {
			return fmt.Errorf("the proxy at %s %w", address, patterns.ErrOtherPatterns)
		}
		return nil
	})
}

// otherPatternsIn finds a proxy that shows neither the placement of this one in its badge, nor its patterns in a label.
func (g *Guard) otherPatternsIn(list, digest string, a *direct.Access, now *Present) (address string, found bool) {
	conns, badges, placement := peers.ConnsIn(list), follow.BadgesIn(list, g.Incarnation), follow.PlacementOf(now.Config)
	for _, proxy := range slices.Compact(slices.Sorted(slices.Values(follow.ProxiesIn(list)))) {
		onlyReads := proxy == peers.FollowerName && a.Config.IsManaged() // as do the members of a fleet that has not started
		if g.isOwn(proxy, a, now.Config) || onlyReads || badges[proxy].Placement == placement {
			continue
		}
		own := slices.DeleteFunc(slices.Clone(conns), func(c peers.Conn) bool { return c.Owner != proxy })
		hasPatterns := func(c peers.Conn) bool { return digest != "" && !c.Subscribes && c.Label.Patterns == digest }
		if len(own) > 0 && !slices.ContainsFunc(own, hasPatterns) {
			return own[0].Address, true
		}
	}
	return "", false
}

// onPrimaries calls f for all primaries of some pools, and returns the first error.
func (g *Guard) onPrimaries(ctx context.Context, now *Present, pools []string, f func(pool string, client redisconn.Client) error) error {
	errs := make([]error, len(now.Servers))
	direct.Each(g.World, now.Servers, func(i int) {
		server := now.Servers[i]
		if server.Name == "" || server.Replica || !slices.Contains(pools, server.Pool) {
			return
		}
		err := errors.New("its address is not known yet")
		if server.Address != "" && now.Config.Pools[server.Pool] != nil {
			err = now.Access[server.Pool].Do(ctx, server.Address, func(client redisconn.Client) error { return f(server.Pool, client) })
		}
		if err != nil {
			errs[i] = fmt.Errorf("node %s of pool %s: %w", server.Name, server.Pool, err)
		}
	})
	for _, pool := range pools {
		if len(now.Primaries(pool)) == 0 {
			errs = append(errs, fmt.Errorf("the servers of pool %s are not known yet", pool))
		}
	}
	return cmp.Or(errs...)
}
