// Package follow lets proxies that share their servers use a new placement of keys one after the other. A placement says
// where clients find each key (PlacementOf).
//
// Before a proxy uses a new placement, it searches the servers for old copies: keys that its clients do not see now, but
// would see then. The first proxy finds none, and its clients write keys to their new places. The next proxy would find
// these keys, and could not distinguish them from old copies. So it does not search, but follows the first proxy.
//
// For this, each proxy shows a Badge in the names of its connections for health checks. The other proxies read the names
// with CLIENT LIST. The servers store nothing: a badge disappears together with its proxy.
//
// Why this is safe: assume that a proxy has changed from placement A to B, and its search has found no old copies. At
// this moment, the places of B have no values that clients do not also see with A. Another proxy that still uses A can
// now use B, too. Its clients see the same values as before, or values that were written with B since then.
//
// There is one exception: while some proxies use B and others still use A, clients can write the same key at two places.
// So clients can later read an older value of the key, until the key changes again. This is only possible if the newer value
// was written after the first proxy had changed, through a proxy that did not use B at that time. The following rules limit
// this to MaxAge:
//
//   - Badge.From names the placements from which proxies may follow. It is empty if a proxy was started with the placement,
//     because then nobody has searched for old copies. It does not have the placement A if the other proxy came from a
//     third placement C: its search has shown nothing about copies that only clients with C can see.
//   - Step.Left must be less than MaxAge ago. Otherwise, the clients of the proxy could have written to the places of A for
//     a long time.
//   - Badge.Since must be later than in all badges for other placements. Assume that all proxies have changed from A to B and
//     back to A, but one was left behind with B. The values at the places of B are then old, and the badges of the others are
//     newer.
//   - Step.Left must be later than the time since which the proxy uses A. This is the same case, if the proxy itself has
//     changed to B and back.
package follow

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"ringmain/internal/peers"
)

const (
	// MaxAge is how long after the first proxy other proxies can follow.
	MaxAge = 10 * time.Minute
	// maxAhead is the largest difference between the clocks of two proxies. If a badge is further in the future, it is
	// ignored.
	maxAhead = time.Minute
	// maxSteps is the maximum length of Badge.From.
	maxSteps = peers.MaxBadgeSteps - 1
)

// Badge says which placement a proxy uses. Times are in milliseconds since 1970. They come from the clocks of the
// proxies, but each new badge is newer than all badges that its proxy has seen on the servers.
type Badge struct {
	Placement string // see PlacementOf
	Since     int64  // when this placement came into force
	// From has the placements from which other proxies may follow to this one, the latest last.
	From []Step
}

// Step is a placement that a proxy has left, after a search has found no old copies, or because the operator has confirmed
// that there are none.
type Step struct {
	Placement string
	Left      int64
}

// Server is a server with the badges that other proxies show there.
type Server struct {
	Name string
	// Next is set if the server is in the new placement.
	Next bool
	// Badges has the latest badge of each proxy, by the proxy's incarnation.
	Badges map[string]Badge
	// Err is set if the badges could not be read.
	Err error
}

// ErrNobody is returned by Follow if no other proxy uses the new placement.
var ErrNobody = errors.New("no other proxy uses the new configuration")

// Follow decides whether a proxy may use the placement next without a search for old copies. If so, it returns the new
// badge of the proxy. Otherwise, the error is ErrNobody, or a clause that says why not. own is the proxy's present badge. servers
// has all servers of the present and the new placement.
func (own Badge) Follow(next string, now time.Time, servers []Server) (Badge, error) {
	used, otherSince := 0, int64(0) // the number of new servers, and the latest time at which a proxy has changed to a third placement
	shownOn := map[string]int{}     // the number of new servers that show a badge, by its text and proxy
	users := map[string]Badge{}     // with the same keys
	for _, s := range servers {
		if s.Err != nil && s.Next {
			return Badge{}, fmt.Errorf("it cannot read the names of the connections on %s: %w", s.Name, s.Err)
		}
		if s.Next {
			used++
		}
		for proxy, b := range current(s.Badges, now) {
			switch key := proxy + b.String(); {
			case b.Placement != next:
				otherSince = max(otherSince, b.Since)
			case s.Next:
				shownOn[key]++
				users[key] = b
			}
		}
	}
	if len(users) == 0 {
		return Badge{}, ErrNobody
	}
	maps.DeleteFunc(users, func(key string, _ Badge) bool { return shownOn[key] < used })
	if len(users) == 0 {
		return Badge{}, errors.New("the other proxy is not connected to all servers of the new configuration")
	}
	maps.DeleteFunc(users, func(_ string, b Badge) bool { return b.Since <= otherSince })
	if len(users) == 0 {
		return Badge{}, errors.New("a third proxy has changed to a different configuration since then")
	}
	best, left := Badge{}, int64(0)
	for _, b := range users {
		if at := b.left(own.Placement); at > left {
			best, left = b, at
		}
	}
	switch {
	case left == 0:
		return Badge{}, errors.New("the other proxy had a different configuration before than this one, or was started with the new configuration")
	case left <= own.Since:
		return Badge{}, errors.New("this proxy has changed its configuration later than the other one")
	case now.UnixMilli()-left > MaxAge.Milliseconds():
		return Badge{}, fmt.Errorf("the other proxy has changed more than %d minutes ago", int(MaxAge.Minutes()))
	}
	return best, nil
}

// left returns when the proxy with this badge has left a placement, or 0 if other proxies cannot follow from there.
func (b Badge) left(placement string) (at int64) {
	for _, s := range b.From {
		if s.Placement == placement {
			at = s.Left
		}
	}
	return at
}

// CameFrom reports whether the proxy has used a placement not long ago, before its present one.
func (b Badge) CameFrom(placement string) bool { return b.left(placement) != 0 }

// Change returns the new badge of a proxy that does not follow others, but has searched for old copies itself. servers has
// the badges that the proxy has read.
func (own Badge) Change(next string, now time.Time, servers []Server) Badge {
	b := Badge{Placement: next, Since: after(now, servers)}
	if own.Since <= now.Add(maxAhead).UnixMilli() {
		b.Since = max(b.Since, own.Since+1)
	}
	for _, s := range own.From {
		if now.UnixMilli()-s.Left <= MaxAge.Milliseconds() {
			b.From = append(b.From, s)
		}
	}
	b.From = append(b.From, Step{own.Placement, b.Since})
	b.From = b.From[max(0, len(b.From)-maxSteps):]
	return b
}

// Start returns the badge of a proxy that was started with a placement. servers has the badges on all its servers. If
// another proxy uses the same placement on all these servers, Start returns the badge of this proxy.
func Start(placement string, now time.Time, servers []Server) Badge {
	own := Badge{Placement: placement, Since: after(now, servers)}
	if len(servers) == 0 || slices.ContainsFunc(servers, func(s Server) bool { return s.Err != nil }) {
		return own
	}
	same := Badge{}
	for proxy, b := range current(servers[0].Badges, now) {
		everywhere := !slices.ContainsFunc(servers, func(s Server) bool { return s.Badges[proxy].Placement != placement })
		if everywhere && b.Since > same.Since {
			same = b
		}
	}
	if same.Since > 0 {
		return same
	}
	return own
}

// after returns the present time, or a later time if a badge is newer.
func after(now time.Time, servers []Server) int64 {
	at := now.UnixMilli()
	for _, s := range servers {
		for _, b := range current(s.Badges, now) {
			at = max(at, b.Since+1)
		}
	}
	return at
}

// current returns the badges without those that are too far in the future.
func current(badges map[string]Badge, now time.Time) map[string]Badge {
	list := map[string]Badge{}
	for proxy, b := range badges {
		if b.Since <= now.Add(maxAhead).UnixMilli() {
			list[proxy] = b
		}
	}
	return list
}
