package state

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"slices"
	"strings"
)

// Route says which pool serves the keys with a prefix.
type Route struct {
	Prefix string `json:"prefix,omitempty"`
	Pool   string `json:"pool"`
	// Servers is a hash of the pool's addresses, by which it is recognised under another name. It can be "".
	Servers string `json:"servers,omitempty"`
	// Cache is set if that pool reroutes, and Own if it is the pool that stores the route.
	Cache bool `json:"cache,omitempty"`
	Own   bool `json:"own,omitempty"`
}

func (r Route) hasPoolOf(other Route) bool {
	return r.Pool == other.Pool || r.Servers != "" && r.Servers == other.Servers
}

// Routes has all routes of a proxy, sorted by prefix. It is empty if each listener is bound to a pool.
type Routes []Route

// Of returns the route of a key, or the zero Route.
func (all Routes) Of(key string) (found Route) {
	for _, r := range all {
		if strings.HasPrefix(key, r.Prefix) && len(r.Prefix) >= len(found.Prefix) {
			found = r
		}
	}
	return found
}

// leadAway reports whether another pool serves a key.
func (all Routes) leadAway(key string) bool {
	r := all.Of(key)
	return r.Pool != "" && !r.Own
}

// AreLike reports whether both have the same prefixes for the same pools.
func (all Routes) AreLike(other Routes) bool {
	return slices.EqualFunc(all, other, func(a, b Route) bool { return a.Prefix == b.Prefix && a.Own == b.Own && a.hasPoolOf(b) })
}

// TakeFromCache reports whether the routes give another pool some keys that a cache had before.
func (all Routes) TakeFromCache(before Routes) bool {
	return slices.ContainsFunc(slices.Concat(all, before), func(r Route) bool {
		from, to := before.Of(r.Prefix), all.Of(r.Prefix)
		return from.Cache && to.Pool != "" && !to.hasPoolOf(from)
	})
}

// RoutePeriod has the routes that were in force from a Unix time in milliseconds.
type RoutePeriod struct {
	Since  int64  `json:"since"`
	Routes Routes `json:"routes,omitempty"`
}

// RouteHistory has the periods that a pool remembers, the latest first. It is shared, and must not be changed.
type RouteHistory []RoutePeriod

// A RouteHistory has at most maxRoutePeriods, and its word at most maxRouteHistory bytes, because each inspection reads it.
const maxRoutePeriods, maxRouteHistory = 8, 32 << 10

// Latest returns the first period, or the zero value.
func (h RouteHistory) Latest() RoutePeriod {
	if len(h) == 0 {
		return RoutePeriod{}
	}
	return h[0]
}

// with returns a history with further periods, and without the oldest ones that do not fit.
func (h RouteHistory) with(more ...RoutePeriod) RouteHistory {
	next := slices.Concat(h, more)
	slices.SortStableFunc(next, func(a, b RoutePeriod) int { return cmp.Compare(b.Since, a.Since) })
	for len(next) > maxRoutePeriods || len(next.word()) > maxRouteHistory {
		next = next[:len(next)-1]
	}
	return next
}

func (h RouteHistory) word() string {
	text, _ := json.Marshal(h) // cannot fail for strings and numbers
	return base64.RawURLEncoding.EncodeToString(text)
}

// parseRouteHistory is the inverse of word. A damaged history is empty, and so proves nothing.
func parseRouteHistory(word string) (h RouteHistory) {
	text, err := base64.RawURLEncoding.DecodeString(word)
	if err != nil || json.Unmarshal(text, &h) != nil {
		return nil
	}
	return h
}

// UnmarshalJSON implements json.Unmarshaler. It ignores what exceeds the limits.
func (h *RouteHistory) UnmarshalJSON(text []byte) error {
	if len(text) > maxRouteHistory {
		return nil
	}
	var periods []RoutePeriod
	err := json.Unmarshal(text, &periods)
	*h = RouteHistory(periods[:min(len(periods), maxRoutePeriods)]).with()
	return err
}
