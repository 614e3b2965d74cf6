package copies

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/pools/direct"
	"ringmain/internal/pools/follow"
	"ringmain/internal/state"
)

// following says whether this proxy can follow other proxies to a new configuration.
type following struct {
	now     func() time.Time
	own     follow.Badge
	next    *config.Config
	pools   map[string]bool // the pools in which proxies can follow each other
	servers []follow.Server
	// refusal says why it cannot follow. If it can, refusal is nil, and badge is its new badge.
	refusal error
	badge   follow.Badge
}

// tryToFollow finds out whether this proxy can follow other proxies.
func (c *Change) tryToFollow(ctx context.Context) *following {
	f := &following{now: c.g.World.Now, own: c.g.ownBadge(), next: c.Next, pools: map[string]bool{}, refusal: follow.ErrNobody}
	placement := follow.PlacementOf(c.Next)
	if placement == f.own.Placement {
		return f
	}
	servers := badgeServers(c.Next, c.now.Config)
	added := len(servers)
	for _, s := range servers {
		f.pools[s.pool] = true
	}
	for _, s := range badgeServers(c.now.Config, c.now.Config) {
		if !slices.Contains(servers, s) {
			servers = append(servers, s)
		}
	}
	f.servers = make([]follow.Server, len(servers))
	direct.Each(c.g.World, servers, func(i int) {
		next := i < added
		badges, err := c.readBadges(ctx, servers[i], next)
		f.servers[i] = follow.Server{Name: servers[i].name, Next: next && slices.Contains(c.Gaining, servers[i].pool), Badges: badges, Err: err}
	})
	f.badge, f.refusal = f.own.Follow(placement, f.now(), f.servers)
	if f.refusal == nil {
		f.refusal = c.endLateWrites(ctx, servers, f.servers)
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
	return f.own.Change(placement, f.now(), f.servers)
}

// explain adapts a refusal of checkCopies to what is known about other proxies.
func (f *following) explain(err error) error {
	r, aboutCopies := errors.AsType[*refusal](err)
	if !aboutCopies || f.refusal == nil || !f.othersExist() || f.undoes() {
		return err
	}
	const force = "Its clients may have written these keys, so do not run ringmain clean, but ringmain reload --force"
	notFollowed := fmt.Sprintf("%s. Ringmain has not followed another proxy to this configuration, because %v", r.cause, f.refusal)
	switch {
	case slices.ContainsFunc(f.servers, func(s follow.Server) bool { return s.Err != nil }):
		return state.Forcible(&refusal{notFollowed, "Use ringmain reload --force, not ringmain clean, if another proxy already uses the new configuration"})
	case !errors.Is(f.refusal, follow.ErrNobody):
		return state.Forcible(&refusal{notFollowed, force})
	case f.othersUse(follow.PlacementOf(f.next)):
		return state.Forcible(&refusal{r.cause + ". Another proxy already uses this configuration, but proxies cannot follow each other in this pool", force})
	case f.thirdExists():
		return &refusal{r.cause + ". Another proxy uses these servers with a different configuration, and its clients may have written these keys",
			"So do not run ringmain clean, but give both proxies the same nodes, routes and other settings that decide where keys are stored"}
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
