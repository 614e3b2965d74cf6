package copies

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"ringmain/internal/api"
	"ringmain/internal/config"
	"ringmain/internal/pools/direct"
	"ringmain/internal/pools/follow"
	"ringmain/internal/state"
	"ringmain/internal/wording"
	"ringmain/router"
)

// When a new configuration moves keys to another server, their old copies stay on the previous server. A later
// configuration may move the keys back. Then clients would read these old values. So Ringmain refuses such a configuration
// until the copies are deleted.

// Change is a new configuration under review. Only one goroutine may use it.
type Change struct {
	Next *config.Config
	// Access has the way to the servers of each pool in Next.
	Access map[string]*direct.Access
	// Locate returns the servers that a pool would have, or nil if they are those in Next, or not known.
	Locate func(ctx context.Context, pool string) []router.Server
	// Moved has the nodes of rerouting pools whose server at the new address has every write of the present one.
	Moved map[Node]bool

	// Gaining has the pools that get additional keys, except for those that can have no old copies. It also has the pools that
	// begin to reroute. Guard.Review sets this field and the next one.
	Gaining []string
	// Unsearched has the names of servers that may have leftovers when their pool begins to reroute, by pool.
	Unsearched map[string][]string

	g     *Guard
	now   *Present
	badge follow.Badge // the badge of this proxy after the change, or the zero Badge if it does not change
	// undoes is the result of following.undoes. guarded is the placement after the change, if ringmain clean must stop when another
	// proxy uses it. Otherwise, it is "".
	undoes  bool
	guarded string
}

// Node names a node of a pool.
type Node struct{ Pool, Name string }

// Review completes a Change, whose methods compare it with the present state from then on.
func (g *Guard) Review(c *Change) {
	c.g, c.now, c.Unsearched = g, g.Proxy.Present(), map[string][]string{}
	gaining := c.now.Config.GainingPools(c.Next)
	frees := c.now.Config.FreesQuorumKeys(c.Next) // some keys leave their quorum, and can belong to any pool from then on
	for _, name := range slices.Sorted(maps.Keys(c.Next.Pools)) {
		if (frees || slices.Contains(gaining, name) || c.BeginsToReroute(name)) && !c.StartsEmpty(name) {
			c.Gaining = append(c.Gaining, name)
		}
	}
}

// BeginsToReroute reports whether a pool is not managed now, but is after the change. Ringmain then deletes all keys on its
// servers that clients do not find there. Before that, it searches for such keys, because they can belong to another program.
func (c *Change) BeginsToReroute(pool string) bool {
	before := c.now.Config.Pools[pool]
	return before != nil && !before.IsManaged() && c.Next.Pools[pool].IsManaged()
}

// managing says what a managed pool does.
func managing(p *config.Pool) string {
	if p.Reroutes() {
		return "reroute"
	}
	return "be managed"
}

// joinsRerouting reports whether a server would join a pool that reroutes. Such a server must have no data, because Ringmain does not
// know whether it is current.
func (c *Change) joinsRerouting(server router.Server) bool {
	before := c.now.Config.Pools[server.Pool]
	return c.Next.Pools[server.Pool].IsManaged() && !c.Next.Topology.Shared() && !c.Moved[Node{server.Pool, server.Name}] &&
		(before == nil || !before.HasServer(config.Node{Name: server.Name, Address: server.Address}))
}

// StartsEmpty reports whether a pool gets new embedded servers.
func (c *Change) StartsEmpty(pool string) bool {
	before, next := c.now.Config.Pools[pool], c.Next.Pools[pool]
	return next.Embedded > 0 && (before == nil || before.Embedded != next.Embedded)
}

// Force takes the place of Check if the operator vouches for the keys.
func (c *Change) Force(ctx context.Context) {
	c.g.endLateDeletions(ctx)
	f := c.tryToFollow(ctx)
	if c.badge = f.nextBadge(); f.undoes() {
		c.badge.From = nil // other proxies must not follow, because this one possibly reads old values
	}
	for pool, next := range c.Next.Pools {
		if !c.BeginsToReroute(pool) {
			continue
		}
		found, err := c.Find(ctx, pool, false)
		for _, n := range next.Nodes {
			if err != nil || slices.ContainsFunc(found, func(f api.Copies) bool { return f.Node == n.Name && f.Keys+f.Unsure > 0 }) {
				c.Unsearched[pool] = append(c.Unsearched[pool], n.Name)
			}
		}
	}
}

// Check returns an error if clients would see old copies of keys. The search takes a while if there are many keys. If other
// proxies already use the new configuration (see package follow), Check skips it.
func (c *Change) Check(ctx context.Context) error {
	f, placement := c.tryToFollow(ctx), follow.PlacementOf(c.Next)
	c.undoes = f.undoes()
	for _, name := range c.Gaining {
		if f.covers(name) || c.g.badges.wasCleaned(name, placement) && f.othersUse(placement) || c.joinsFleet(ctx, name) {
			continue
		}
		if err := c.checkCopies(ctx, name); err != nil {
			f = c.tryToFollow(ctx) // another proxy may have changed during the search
			if !f.covers(name) {
				return f.explain(err)
			}
		}
	}
	if f.refusal == nil {
		c.g.Log.Info("another proxy already uses the new configuration, so the servers are not searched for old copies of keys")
	}
	c.badge = f.nextBadge()
	return nil
}

// Badge returns the badge that this proxy has after the change, as a text. During an upgrade, the new process continues to show it.
func (c *Change) Badge() string {
	if c.badge.Placement == "" {
		return c.g.Badge()
	}
	return c.badge.String()
}

// checkCopies returns an error if clients would see old copies of keys on the servers of a pool after the change.
func (c *Change) checkCopies(ctx context.Context, pool string) error {
	found, err := c.Find(ctx, pool, false)
	if err != nil {
		return fmt.Errorf("pool %s: %w, so it is not known whether clients would see old values again: correct this, then reload again", pool, err)
	}
	var list []string
	old, unsure := 0, 0
	for _, c := range found {
		old, unsure = old+c.Keys, unsure+c.Unsure
		if n := c.Keys + c.Unsure; n > 0 {
			list = append(list, fmt.Sprintf("%d on %s", n, c.Node))
		}
	}
	if old+unsure == 0 {
		return nil
	}
	where := strings.Join(list, ", ")
	remove := fmt.Sprintf("delete them with ringmain clean %s --yes, then reload again. That removes %s for good", pool, wording.Count(old, "key"))
	if unsure > 0 {
		remove = fmt.Sprintf("delete the old copies yourself (%s), then reload again. ringmain clean does not delete %d of them, "+
			"because their present server does not answer, their pool reroutes, or only clients of another listener or in another "+
			"database use them now", wording.Count(old+unsure, "key"), unsure)
	}
	cause := fmt.Sprintf("pool %s: clients would see copies of keys whose values may be old: %s", pool, where)
	switch before := c.now.Config.Pools[pool]; {
	case c.BeginsToReroute(pool):
		return &refusal{fmt.Sprintf("pool %s would begin to %s, but its servers have keys that its clients do not find there: %s. They are old copies, or belong to another program", pool, managing(c.Next.Pools[pool]), where),
			"To keep them, move them to another server first. If nobody needs them, " + remove}
	case before != nil && before.Embedded > 0 && c.Next.Pools[pool].Embedded == 0:
		return state.Forcible(&refusal{fmt.Sprintf("pool %s: its new servers already have keys: %s", pool, where), "To let clients see them, run ringmain reload --force"})
	case c.undoes:
		return state.Forcible(&refusal{cause + ". This proxy has used this configuration before, and its clients may have changed keys since then",
			"If they have not, keep the keys with ringmain reload --force. Otherwise, " + remove + ". This also deletes the values that other proxies use"})
	}
	return state.Forcible(&refusal{cause, UnlessCurrent + remove})
}

// The servers of a pool may have copies of keys that clients do not see now, but would see with the next configuration.
// Clean counts these copies on each server. If remove is set, Clean also deletes them. All errors are made by
// api.NotFound or api.Refused.
func (c *Change) Clean(ctx context.Context, pool string, remove bool) ([]api.Copies, error) {
	next := c.Next
	_, known := next.Pools[pool]
	switch {
	case !known && c.now.Config.Pools[pool] != nil:
		return nil, api.Refused("pool %q is no longer in the configuration file, so clients will not see its keys after the reload. %s", pool, c.adviceWithout())
	case !known:
		return nil, api.NoPool(pool, next.Pools)
	}
	if c.StartsEmpty(pool) {
		return nil, api.Refused("there is nothing to clean in pool %q, because its embedded servers are new: run ringmain reload", pool)
	}
	if err := c.now.Config.CheckEndOfRerouting(next, c.Gaining); err != nil {
		return nil, api.Refused("%v", err)
	}
	f, placement := c.tryToFollow(ctx), follow.PlacementOf(next)
	switch {
	case f.covers(pool), c.joinsFleet(ctx, pool):
		return nil, api.Refused("do not clean pool %q: another proxy already uses the new configuration, so its clients use these keys. Run ringmain reload instead", pool)
	case !remove || f.undoes():
	case f.othersUse(placement):
		return nil, api.Refused("do not clean pool %q: another proxy already uses the new configuration, so its clients use these keys. Run ringmain reload --force instead", pool)
	case placement != follow.PlacementOf(c.now.Config): // otherwise, no keys move
		c.guarded = placement
	}
	found, err := c.Find(ctx, pool, remove)
	if err != nil {
		return nil, searchFailed(err)
	}
	if remove && f.undoes() {
		c.g.badges.cleaned(pool, placement)
	}
	return found, nil
}

// adviceWithout is called for a pool that is not in the new configuration. It says which other pools can have old copies.
func (c *Change) adviceWithout() string {
	if len(c.Gaining) == 0 {
		return "There is nothing to clean: run ringmain reload"
	}
	return "But other pools take over keys, and may have old copies of them: run ringmain clean " + strings.Join(c.Gaining, ", and ringmain clean ")
}
