package simtest

import (
	"iter"
	"slices"
	"time"

	"ringmain/internal/backend"
	"ringmain/internal/config"
	"ringmain/internal/pools/layout"
	"ringmain/internal/pools/pipeline"
	"ringmain/proxy"
	"ringmain/proxy/near"
	"ringmain/proxy/servers"
)

// pipelineWorld runs package pipeline for a reloader, as a coroutine of the simulation. It implements pipeline.World.
type pipelineWorld struct {
	r      *reloader
	yield  func(struct{}) bool
	resume func() (struct{}, bool)
	stop   func() // ends the coroutine, if there is one
}

// run calls f in a coroutine, and then done.
func (w *pipelineWorld) run(f, done func()) {
	w.resume, w.stop = iter.Pull(func(yield func(struct{}) bool) {
		w.yield = yield
		f()
		w.r.chaos.After(0, done)
	})
	w.resume()
}

func (w *pipelineWorld) Now() time.Time { return w.r.clients.Now() }
func (w *pipelineWorld) Loops() int     { return len(w.r.cores) }

func (w *pipelineWorld) NearStore(int) near.Store {
	return &nearStore{s: w.r.scene, entries: map[uint64]*near.Entry{}}
}

// Await calls f on each event loop at another time.
func (w *pipelineWorld) Await(f func(core *proxy.Core, done func())) bool {
	r, waiting := w.r, len(w.r.cores)
	for i, core := range r.cores {
		r.loops[i].After(r.between(0, 10*time.Millisecond), func() {
			f(core, func() {
				if waiting--; waiting == 0 {
					r.chaos.After(0, func() { w.resume() })
				}
			})
		})
	}
	return w.yield(struct{}{})
}

// keeper is the pipeline.Keeper of a pool whose servers are in the file. There are no health checks.
type keeper struct {
	cfg      *config.Pool
	template *backend.Options
}

// Wanted leaves room for few servers, so that server slots are soon used again.
func (k keeper) Wanted() layout.Wanted {
	w := layout.FromFile(k.cfg)
	w.Spare = reloadSlots - len(w.Servers)
	return w
}

func (k keeper) NewOptions(*layout.Layout, int) *backend.Options {
	opt := *k.template
	opt.NoAddress, opt.Facts, opt.Fence = "is not in the configuration", &backend.Facts{}, &backend.Fence{}
	return &opt
}

func (keeper) Leave(*layout.Step) {}
func (keeper) Join(*layout.Step)  {}

// use makes all event loops use another configuration of the pools and routes. The caller has made sure that clients will see no
// old copies of keys.
func (r *reloader) use(next *config.Config, done func()) {
	r.w.Logf("reload", "the configuration is now %s", describe(next))
	from, began, before := r.table, r.w.Now(), r.snapshot
	r.world.run(func() {
		keepers := map[string]pipeline.Keeper{}
		for _, name := range from.NewPools(next) {
			keepers[name] = keeper{next.Pools[name], r.template}
		}
		c, err := r.pipeline.Plan(from, next, keepers)
		if err != nil {
			panic(err)
		}
		if len(from.Pools) > 0 {
			r.count(from, c)
			r.mutate(from, c)
		}
		r.pipeline.Apply(c, func() { r.table, r.settings = c.Next, next })
	}, func() {
		planned := placedBy(next)
		r.snapshot = r.cores[0].Servers.Snapshot()
		for _, key := range reloadKeys {
			now := homeOf(r.snapshot, key)
			if now != homeOf(planned, key) {
				r.fail("the home of %s is %v, but the search for old copies has assumed %v", key, now, homeOf(planned, key))
			}
			if before != nil && now != homeOf(before, key) {
				r.stats.moved++
				r.history.Forget(began, r.w.Now(), key)
			}
		}
		done()
	})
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

// mutate makes the mistakes of the mutant in a change.
func (r *reloader) mutate(from *pipeline.Table, c *pipeline.Change) {
	var early []int32 // neither held nor drained
	for _, p := range from.Pools {
		if l := p.Layout(); r.skipsHold && slices.ContainsFunc(c.Loops.Lists, func(list *servers.List) bool { return list.Pool == l.Scope }) {
			early = append(early, l.Numbers()...)
		}
	}
	for _, a := range c.Loops.Added {
		if r.replacesEarly {
			early = append(early, a.Former...)
		}
	}
	if r.reroutesEarly {
		early = append(early, c.Loops.Rerouted...)
	}
	c.Loops.Held = slices.DeleteFunc(c.Loops.Held, func(number int32) bool { return slices.Contains(early, number) })
	c.Loops.Drained = slices.DeleteFunc(c.Loops.Drained, func(number int32) bool { return r.skipsDrain || slices.Contains(early, number) })
}
