package copies

import (
	"context"
	"errors"
	"slices"
	"time"

	"ringmain/internal/pools/follow"
	"ringmain/internal/redisconn"
)

const (
	// badgePatience is how long a guard waits for the badge of a proxy that has just started, and badgePoll how often it looks.
	badgePatience = 5 * time.Second
	badgePoll     = 200 * time.Millisecond
)

// checkGuard is called before keys are deleted on a server. It returns an error if clients may use these keys after all, or
// if it cannot rule that out.
func (s *copySearch) checkGuard(ctx context.Context, client redisconn.Commands) error {
	if s.cfg.Embedded > 0 || s.leftovers == nil && s.change.guarded == "" {
		return nil
	}
	// Proxies that reroute never show a badge, but their common plan says which servers they use.
	needsBadges := s.leftovers != nil || !s.cfg.IsManaged()
	others, err := s.awaitBadges(ctx, client, needsBadges)
	switch {
	case err != nil:
		return err
	case others.unknown && needsBadges:
		return errors.New("another proxy is connected that does not show its configuration, so its clients may use these keys: upgrade or stop it, and try again")
	case s.leftovers != nil:
		return s.guardLeftovers(ctx, others)
	case uses(others.badges, s.change.guarded):
		return errors.New("another proxy has just changed to the new configuration, so its clients may use these keys: run ringmain reload")
	}
	return nil
}

// awaitBadges returns the other proxies on a server. If wait is set, it gives them time to show their badges.
func (s *copySearch) awaitBadges(ctx context.Context, client redisconn.Commands, wait bool) (otherProxies, error) {
	w := s.g.World
	for end := w.Clock() + badgePatience; ; {
		others, err := s.g.otherProxiesOn(ctx, client, s.change.Access[s.pool], s.now.Config)
		if err != nil || !others.unknown || !wait || w.Clock() > end {
			return others, err
		}
		w.Wait(ctx, w.Clock()+badgePoll, nil)
		if ctx.Err() != nil {
			return others, ctx.Err()
		}
	}
}

// guardLeftovers returns an error unless all clients still look for keys where they did when the search began.
func (s *copySearch) guardLeftovers(ctx context.Context, others otherProxies) error {
	switch {
	case others.differFrom(follow.PlacementOf(s.change.Next)):
		return errors.New("another proxy uses a different configuration, so its clients may use these keys: reload all proxies with the same file first")
	case s.cfg.ByDNS() && len(others.badges) > 0:
		return errors.New("another proxy may get other servers from DNS, so its clients may use these keys: stop it, and try again")
	}
	used, err := s.g.Proxy.Snapshot(ctx)
	if err == nil && (used != s.placementBefore || !slices.Equal(s.g.Proxy.Present().addresses(used), s.addresses)) {
		return errors.New("the servers in use have changed during the search: try again")
	}
	return err
}
