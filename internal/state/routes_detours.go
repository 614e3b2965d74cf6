package state

import (
	"slices"
	"time"
)

// Routing is what a process knows about the routes, as one of its managed pools sees them. Times are as in RoutePeriod.
type Routing struct {
	// Pool names that pool, and has no prefix. Routes are those in force.
	Pool   Route
	Routes Routes
	// HasDirectKeys is set if the pool can have current keys that the recorded routes send elsewhere, as for a listener that is bound
	// to it. Keys are then only outdated if the routes have led there before.
	HasDirectKeys bool
	// Witnesses has the histories of the other managed pools. LacksWitness is set while one is not known.
	Witnesses    []RouteHistory
	LacksWitness bool
	// Opened is when this process has got the pool. Checked is when a reload has last given it keys, or 0. That reload has searched for
	// old copies, or an operator has vouched for them.
	Opened, Checked int64
}

// Detour is a period in which another pool has served keys that a cache serves now, and has not served since.
type Detour struct {
	RoutePeriod
	// IsWitnessed is set if only another pool has recorded it, and IsOpen if that pool has not recorded its end.
	IsWitnessed, IsOpen bool
	// IsChecked is set if it needs no deletion, see Routing.Checked.
	IsChecked bool
}

// sameStart is how much earlier than Routing.Opened another member can have recorded the routes of the same deployment.
const sameStart = time.Minute

// Detours returns the detours of a pool with the history own. A durable pool has none. isMarked is false if no server has a marker.
func (r *Routing) Detours(own RouteHistory, isMarked bool) (found []Detour) {
	if !r.Pool.Cache {
		return nil
	}
	add := func(d Detour, h RouteHistory, isProven func(key string) bool) {
		isOutdated := func(key string) bool { return r.IsOutdatedBy(d, key) && isProven(key) }
		if slices.ContainsFunc(r.sampleKeys(own, h), isOutdated) {
			d.IsChecked = d.Since <= r.Checked
			found = append(found, d)
		}
	}
	add(Detour{RoutePeriod: own.Latest()}, nil, func(key string) bool { return !r.HasDirectKeys || own.hasServed(key) })
	for _, witness := range r.Witnesses {
		witness = r.translate(witness, own)
		for i, period := range witness {
			add(Detour{RoutePeriod: period, IsWitnessed: true, IsOpen: i == 0}, witness, func(key string) bool {
				hadKey := own.hasServed(key) || witness[i:].hasServed(key)
				switch {
				case !hadKey && (r.HasDirectKeys || !isMarked):
					return false
				case len(own) > 0:
					return period.Since > own.servedSince(key)
				}
				// An earlier release has written the markers, perhaps after a detour that ended long ago.
				return !isMarked || i == 0 || witness[i-1].Since >= r.Opened-sameStart.Milliseconds()
			})
		}
	}
	return found
}

// IsOutdatedBy reports whether the pool serves a key that another has served in a detour.
func (r *Routing) IsOutdatedBy(d Detour, key string) bool {
	return r.Routes.Of(key).Own && d.Routes.leadAway(key)
}

// sampleKeys returns all prefixes. Any key has always had the same routes as one of them.
func (r *Routing) sampleKeys(own, other RouteHistory) (keys []string) {
	for _, period := range slices.Concat(own, other, RouteHistory{{Routes: r.Routes}}) {
		for _, route := range period.Routes {
			keys = append(keys, route.Prefix)
		}
	}
	slices.Sort(keys)
	return slices.Compact(keys)
}

// translate returns a copy of another pool's history in which Route.Own is about this pool, under any name that it has had.
func (r *Routing) translate(witness, own RouteHistory) RouteHistory {
	names := []Route{r.Pool}
	for _, period := range own {
		if i := slices.IndexFunc(period.Routes, func(route Route) bool { return route.Own }); i >= 0 {
			names = append(names, period.Routes[i])
		}
	}
	witness = slices.Clone(witness)
	for i := range witness {
		routes := slices.Clone(witness[i].Routes)
		for k, route := range routes {
			routes[k].Own = !route.Own && slices.ContainsFunc(names, route.hasPoolOf)
		}
		witness[i].Routes = routes
	}
	return witness
}

func (h RouteHistory) hasServed(key string) bool {
	return slices.ContainsFunc(h, func(period RoutePeriod) bool { return period.Routes.Of(key).Own })
}

// servedSince returns since when the pool has served a key without a break. If it does not, that is the beginning of the latest period.
func (h RouteHistory) servedSince(key string) int64 {
	since := h.Latest().Since
	for _, period := range h {
		if !period.Routes.Of(key).Own {
			break
		}
		since = period.Since
	}
	return since
}

// Record returns the history own with the routes in force, and whether these begin a new period. The detours in settled become part of
// it, so that Detours does not find them again.
func (r *Routing) Record(own RouteHistory, settled []Detour, now time.Time) (next RouteHistory, isNew bool) {
	if len(own) > 0 && len(settled) == 0 && r.Routes.AreLike(own[0].Routes) {
		if slices.Equal(r.Routes, own[0].Routes) {
			return own, false
		}
		return own[1:].with(RoutePeriod{own[0].Since, r.Routes}), false // with the present names and servers
	}
	since := max(now.UnixMilli(), own.Latest().Since+1)
	for _, witness := range r.Witnesses { // the clock of their writer may be ahead
		since = max(since, witness.Latest().Since+1)
	}
	periods := []RoutePeriod{{since, r.Routes}}
	for _, d := range settled {
		if d.IsWitnessed {
			periods = append(periods, d.RoutePeriod)
		}
	}
	next = own.with(periods...)
	return next, len(next)+len(own) > 0
}
