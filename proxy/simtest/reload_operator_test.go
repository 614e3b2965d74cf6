package simtest

import (
	"context"
	"slices"
	"strings"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/pools/pipeline"
	"ringmain/router"
)

var (
	keyGetsAnotherHome = exempt("a reload gives the key another server or database",
		"docs/guarantees.md", "**A key that gets another server or database is missing,**")
	copyOfOtherListener = exempt("the key moves within its pool, to a place where the other listener's clients can read it",
		"docs/guarantees.md", "a key that one pool's listener can read never counts as a leftover of the other")
)

// The methods in this file must run in a task of the proxy.

// keepReloading reloads the configuration again and again, until stopped is set. Sometimes, it deletes leftovers in between.
func (r *reloader) keepReloading() {
	rng := r.w.Rand()
	r.proxy.pace.sleep(r.between(0, 100*time.Millisecond))
	for !r.stopped {
		r.busy = true
		r.stats.reloads++
		if err := r.change(r.otherSettings(r.otherPlacement())); err != nil {
			r.stats.refused++
		}
		if rng.IntN(8) == 0 {
			_, err := r.proxy.pools.CleanLeftovers(context.Background(), reloadPools[rng.IntN(len(reloadPools))], true)
			r.w.Logf("operator", "the result of clean --leftovers is %v", err)
		}
		r.busy = false
		r.proxy.pace.sleep(r.between(0, 60*time.Millisecond))
	}
}

// change reloads, and follows the advice of a refusal. In half of the cases, it runs ringmain clean beforehand.
func (r *reloader) change(next *config.Config) error {
	if r.w.Rand().IntN(2) == 0 {
		err := r.use(next, false)
		if err == nil || !strings.Contains(plain(err.Error()), "ringmain clean") {
			return err
		}
	}
	if err := r.clean(next); err != nil {
		return err
	}
	err := r.use(next, false)
	if err != nil && strings.Contains(plain(err.Error()), "delete the old copies yourself") {
		r.deleteByHand()
		return r.use(next, true) // the remaining keys are those of the other listener's clients
	}
	return err
}

// clean runs ringmain clean --yes for the pools that get more keys.
func (r *reloader) clean(next *config.Config) error {
	for _, pool := range r.settings.GainingPools(next) {
		found, err := r.proxy.pools.Clean(context.Background(), next, pool, true)
		r.w.Logf("operator", "clean %s deletes %+v: %v", pool, found, err)
		if err != nil {
			return err
		}
		for _, c := range found {
			r.stats.copies += c.Keys
			r.stats.unsure += c.Unsure
		}
	}
	return nil
}

// deleteByHand deletes all old copies, like an operator who knows which clients use which keys.
func (r *reloader) deleteByHand() {
	for _, key := range reloadKeys {
		now := homeOf(r.snapshot, key)
		for _, host := range r.servers {
			for database := range reloadDatabases {
				if now != (keyHome{host.Address(), database}) {
					host.Remove(database, key)
				}
			}
		}
	}
}

// deleteShared deletes the old copies for which Ringmain makes no promise: the key moves within its pool, to a place where the
// clients of the other listener can use it now. Ringmain takes such a copy for theirs.
func (r *reloader) deleteShared(planned *router.Snapshot) {
	for _, key := range reloadKeys {
		bound := strings.HasPrefix(key, boundPrefix)
		now := homeOf(r.snapshot, key)
		next := homeOf(planned, key)
		others := homeFor(r.snapshot, key, !bound)
		isShared := others.address == next.address && (others.database == 0 || others.database == next.database)
		if copyOfOtherListener.when(now != next && isShared && poolOf(r.snapshot, key) == poolOf(planned, key)) {
			r.serverAt(next.address).Remove(next.database, key)
		}
	}
}

func (r *reloader) serverAt(address string) *server {
	return r.servers[slices.IndexFunc(r.servers, func(s *server) bool { return s.Address() == address })]
}

// use is ringmain reload.
func (r *reloader) use(next *config.Config, force bool) error {
	var began time.Duration
	planned := placedBy(next)
	using := func() {
		began = r.w.Now()
		if !force {
			r.deleteShared(planned)
		}
	}
	if err := r.proxy.apply(next, force, using); err != nil {
		r.w.Logf("operator", "%s is refused: %v", describe(next), err)
		return err
	}
	r.w.Logf("operator", "the configuration is now %s", describe(next))
	for _, a := range r.accounts {
		a.settle(r.w.Now())
	}
	before := r.snapshot
	if r.settings.PoolFor("") != next.PoolFor("") {
		r.defaultChanges = append(r.defaultChanges, reloadPeriod{began, r.w.Now()})
	}
	r.settings = next
	r.snapshot = r.cores[0].Servers.Snapshot()
	for _, key := range reloadKeys {
		now := homeOf(r.snapshot, key)
		if now != homeOf(planned, key) {
			r.fail("the home of %s is %v, but %v according to the configuration", key, now, homeOf(planned, key))
		}
		if keyGetsAnotherHome.when(now != homeOf(before, key)) {
			r.stats.moved++
			r.history.Forget(began, r.committed, key)
		}
	}
	return nil
}

// count adds a change to the statistics.
func (r *reloader) count(from *pipeline.Table, c *pipeline.Change) {
	r.stats.lists += len(c.Loops.Lists)
	r.stats.replaced += len(c.Loops.Added)
	for _, a := range c.Loops.Added {
		if a.First < len(from.Backends) {
			r.stats.reused++
		}
	}
	if c.Loops.Reroutes {
		r.stats.rerouted++
	}
	if c.Loops.RenewsNear {
		r.stats.nearRenewed++
	}
	if from.Config.PoolFor("") != c.Next.Config.PoolFor("") {
		r.stats.defaults++
	}
}
