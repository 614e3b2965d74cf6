package copies

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/pace"
	"ringmain/internal/peers"
	"ringmain/internal/pools/direct"
	"ringmain/internal/pools/follow"
)

// A pass-through pool stores no record of its list, so only the keys can tell a start that the list has changed.

// A sample stops a start if it has at least minSample keys, of which at least maxPercent are leftovers.
const minSample, maxPercent = 100, 5

// peerTimeout limits how long a server that hangs delays a search for badges.
const peerTimeout = time.Second

// CheckStart returns an error if a start would hide many keys of a pass-through pool. onQuorum reports whether a quorum stores a key.
// It passes over servers that do not answer, which can take a few seconds.
func CheckStart(ctx context.Context, w direct.World, cfg *config.Config, onQuorum func(key []byte) bool) error {
	if !anyPool(cfg, canStopStart) {
		return nil
	}
	access := listedAccess(w, cfg)
	inUse, untold := findPlacement(ctx, w, cfg, access)
	if inUse {
		return nil
	}
	var errs []error
	samples := SampleLeftovers(ctx, w, cfg, onQuorum)
	for _, pool := range slices.Sorted(maps.Keys(samples)) {
		if s := samples[pool]; s.StopsStart {
			errs = append(errs, fmt.Errorf("pool %s: %s belong elsewhere with this list of servers, so clients would miss them. "+
				"They may be the only copies, so start with the list that wrote them. To give them up, %s, "+
				"and then review them with ringmain clean %[1]s --leftovers",
				pool, s.Where, config.HowToAccept(config.OtherLists)))
		}
	}
	for end := w.Clock() + badgePatience; len(errs) > 0 && untold && w.Clock() < end && ctx.Err() == nil; {
		w.Wait(ctx, w.Clock()+badgePoll, nil)
		if inUse, untold = findPlacement(ctx, w, cfg, access); inUse {
			return nil
		}
	}
	return errors.Join(errs...)
}

// canStopStart reports whether leftovers in a pool can stop a start. With discovery, the operator has no list to correct.
func canStopStart(cfg *config.Config, pool string) bool {
	return isSampled(cfg, pool) && cfg.Pools[pool].UsesListedServers() && !cfg.Accepts(config.OtherLists)
}

// OthersUseNext reports whether another proxy already places keys as this one would after the change. The change then hides no more of them.
func (c *Change) OthersUseNext(ctx context.Context) bool {
	inUse, _ := findPlacement(ctx, c.g.World, c.Next, c.Access)
	return inUse
}

// findPlacement reports whether a proxy shows the placement of cfg on one of its servers. untold is set if one shows no badge, as in
// its first seconds.
func findPlacement(ctx context.Context, w pace.World, cfg *config.Config, access map[string]*direct.Access) (inUse, untold bool) {
	ctx, cancel := w.WithTimeout(ctx, peerTimeout)
	defer cancel()
	var found, lacksBadge atomic.Bool
	servers, placement := badgeServers(cfg, cfg), follow.PlacementOf(cfg)
	direct.Each(w, servers, func(i int) {
		a := access[servers[i].pool]
		if a == nil {
			return
		}
		list, _ := a.Words(ctx, servers[i].address, "CLIENT", "LIST") // the others tell if this server does not
		badges := follow.BadgesIn(list, "")
		if uses(badges, placement) {
			found.Store(true)
			cancel()
		}
		if slices.ContainsFunc(follow.ProxiesIn(list), func(proxy string) bool { return proxy != peers.FollowerName && badges[proxy].Placement == "" }) {
			lacksBadge.Store(true)
		}
	})
	return found.Load(), lacksBadge.Load()
}
