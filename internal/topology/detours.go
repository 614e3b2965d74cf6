package topology

import (
	"context"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"ringmain/internal/remote/erase"
	"ringmain/internal/serverinfo"
	"ringmain/internal/state"
)

// routeKeeper records the routes in the markers and the plan. In a cache, it first deletes the keys that a state.Detour has outdated.
// Its methods need a turn, and do nothing without Settings.Routing.
type routeKeeper struct {
	c       *Controller
	history state.RouteHistory
	// shown is history for other goroutines, or nil until the start has found it.
	shown atomic.Pointer[state.RouteHistory]
	// isUnmarked is set if the start has found no marker.
	isUnmarked bool
	// isJudged is set once all witnesses have been heard. What they record later happens while the pool is in use, and deletes nothing.
	isJudged bool
	// deleted has the times of the detours whose keys are gone.
	deleted []int64
	// isDeleting is Declaration.DeletesOutdated.
	isDeleting bool
	// patience is when the start stops waiting for witnesses, on the clock of Settings.Pace, or 0.
	patience time.Duration
}

const (
	// routesPatience is how long a cache with data waits at its start for the markers of the other pools.
	routesPatience = 2 * time.Second
	// servedElsewhere is the reason for the deletions.
	servedElsewhere = "another pool has served some of its keys in the meantime"
)

// RouteHistory returns the pool's history, and false until the start has found it. Any goroutine may call it.
func (c *Controller) RouteHistory() (state.RouteHistory, bool) {
	if h := c.routes.shown.Load(); h != nil {
		return *h, true
	}
	return nil, false
}

// RecordRoutes records the routes in force without waiting for the next inspection, which does so if ctx ends first.
func (c *Controller) RecordRoutes(ctx context.Context) {
	_ = c.earlyRequest(ctx, func(c *Controller) error {
		c.routes.review()
		return nil
	})
}

func (k *routeKeeper) use(h state.RouteHistory) {
	k.history = h
	k.shown.Store(&h)
}

// learn takes the history from the latest markers, even if the pool had another name, unless it has inherited a later one.
func (k *routeKeeper) learn(seen []*findings) {
	if k.c.set.Routing == nil {
		return
	}
	var newest state.Marker
	for _, g := range seen {
		if g == nil || g.record == nil || g.foreign || g.retired {
			continue
		}
		if m := g.record; m.Epoch > newest.Epoch || m.Epoch == newest.Epoch && m.Routes.Latest().Since > newest.Routes.Latest().Since {
			newest = *m
		}
	}
	if newest.Routes.Latest().Since > k.history.Latest().Since {
		k.history = newest.Routes
	}
	k.isUnmarked = newest.Epoch == 0
	k.use(k.history)
}

// start is called right before the markers of the first view are written. If it returns false, they must not be.
func (k *routeKeeper) start(seen []*findings) bool {
	c := k.c
	if c.set.Routing == nil {
		return true
	}
	k.isJudged = c.isDurable() || !slices.ContainsFunc(seen, func(g *findings) bool { return g != nil && g.data })
	if !k.isJudged {
		k.awaitWitnesses()
	}
	k.update()
	return !c.isStopping()
}

// awaitWitnesses waits for at most routesPatience in all attempts to start.
func (k *routeKeeper) awaitWitnesses() {
	c := k.c
	if k.patience == 0 {
		k.patience = c.set.Pace.Clock() + routesPatience
	}
	lacksWitness := func() bool {
		r := c.set.Routing()
		return c.set.Previous == nil && r.LacksWitness && r.Checked == 0
	}
	for lacksWitness() && c.set.Pace.Clock() < k.patience && !c.isStopping() {
		c.mon.Sleep(c.ctx, c.set.Pace.Clock()+poll)
	}
}

// wouldDeleteAsCache is for a durable pool that begins on the servers of a cache. Call it after learn.
func (k *routeKeeper) wouldDeleteAsCache() bool {
	if k.c.set.Routing == nil {
		return false
	}
	k.awaitWitnesses()
	r := *k.c.set.Routing()
	r.Pool.Cache = true
	return slices.ContainsFunc(r.Detours(k.history, true), func(d state.Detour) bool { return !d.IsChecked })
}

// resume is called before a coordinator continues a plan. It leaves deletions to review, because they can take servers out.
func (k *routeKeeper) resume(plan state.Declaration, wasJudged bool) {
	if k.c.set.Routing == nil {
		return
	}
	k.use(plan.Routes)
	k.isJudged = k.c.isDurable() || wasJudged && !plan.DeletesOutdated
	r := k.c.set.Routing()
	detours := r.Detours(k.history, true)
	if k.isDeleting = slices.ContainsFunc(detours, k.needsDeletion); !k.isDeleting {
		k.record(r, detours)
	}
}

// review stores what has changed since the start, after a reload or because a witness has been heard late.
func (k *routeKeeper) review() {
	c := k.c
	if c.set.Routing == nil || !c.started || c.isStopping() || !k.update() {
		return
	}
	c.agreement.commitRequests()
	for i := 0; i < len(c.servers); i++ {
		if s := &c.servers[i]; s.state == up && !s.isHandingOver() {
			c.inspect(i) // renews the marker
		}
	}
}

func (k *routeKeeper) needsDeletion(d state.Detour) bool {
	return !d.IsChecked && !(d.IsWitnessed && k.isJudged) && !slices.Contains(k.deleted, d.Since)
}

// update deletes outdated keys, and then brings the history up to date. It reports whether there is something to store.
func (k *routeKeeper) update() bool {
	c, r := k.c, k.c.set.Routing()
	detours := r.Detours(k.history, !k.isUnmarked)
	due := slices.DeleteFunc(slices.Clone(detours), func(d state.Detour) bool { return !k.needsDeletion(d) })
	if len(due) > 0 {
		if c.move != nil { // it could copy a key to a server that has been searched
			return false
		}
		k.deleteEverywhere(func(key string) bool {
			return slices.ContainsFunc(due, func(d state.Detour) bool { return r.IsOutdatedBy(d, key) })
		})
		if c.isStopping() {
			return false
		}
	}
	for _, d := range due {
		k.deleted = append(k.deleted, d.Since)
	}
	hasDeleted := k.isDeleting || len(due) > 0
	k.isDeleting = false
	return k.record(r, detours) || hasDeleted
}

// record updates the history, given detours that need no deletion any more. It reports whether a period has begun.
func (k *routeKeeper) record(r *state.Routing, detours []state.Detour) bool {
	k.isJudged = k.isJudged || !r.LacksWitness
	if len(k.history) == 0 && !k.isJudged { // a first period would hide what the missing witness knows
		return false
	}
	if k.c.agreement.terms().stragglers { // other members may be taking the cache out, and its return needs the proof
		detours = slices.DeleteFunc(detours, func(d state.Detour) bool { return d.IsOpen })
	}
	next, isNew := r.Record(k.history, detours, k.c.set.Pace.Now())
	k.use(next)
	return isNew
}

// deleteEverywhere deletes the outdated keys on the servers in use. Any other server, and one that fails, is emptied when it returns.
func (k *routeKeeper) deleteEverywhere(isOutdated func(key string) bool) {
	c := k.c
	for _, i := range c.inUse() {
		switch err := k.deleteOn(i, isOutdated); {
		case err == nil:
		case c.isStopping():
			return
		case c.started:
			c.takeOut(i, state.Condition{Code: state.TakeoverRefused, Detail: err.Error()})
		default:
			c.startup.notReached(i, err)
		}
	}
	for i := range c.servers {
		if s := &c.servers[i]; s.state != up && s.runID != "" && !s.unknownData {
			s.recordLost = servedElsewhere
		}
	}
	c.epoch++ // so that the next start does not trust those either
}

// deleteOn searches all databases of a server, including the refuges.
func (k *routeKeeper) deleteOn(i int, isOutdated func(key string) bool) error {
	c := k.c
	info, err := c.callString(i, homeDatabase, "INFO", "keyspace")
	if err != nil {
		return err
	}
	deleted := 0
	for database := range serverinfo.Info(info).Databases() {
		for page, err := range c.scanAll(i, database.Number) {
			if err != nil {
				return err
			}
			keys := slices.DeleteFunc(page.Keys, func(key string) bool { return strings.HasPrefix(key, erase.OwnPrefix) || !isOutdated(key) })
			if len(keys) > 0 {
				if err := c.eraser(i, database.Number).Keys(erase.Outdated, keys...); err != nil {
					return err
				}
			}
			deleted += len(keys)
		}
	}
	if deleted > 0 {
		c.log(i).Warn("old values are deleted", "keys", deleted, "reason", servedElsewhere)
	}
	return nil
}
