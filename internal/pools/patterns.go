package pools

import (
	"context"
	"maps"
	"reflect"
	"slices"
	"sync/atomic"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/fleet"
	"ringmain/internal/fleet/patterns"
	"ringmain/internal/pools/copies"
	"ringmain/internal/redisconn"
	"ringmain/internal/state"
	"ringmain/internal/store"
	"ringmain/internal/topology/rerouting"
	"ringmain/proxy"
)

// This file connects package patterns with the event loops, the quorums and the status.

const (
	// patternsInterval is how often a proxy asks for the identities of its quorums, and for their records while it has no plan.
	patternsInterval = time.Second
	// The start waits for at most recordPatience for the quorums, and for bindPatience until all proxies heed a new pattern. It looks
	// after each startPoll.
	recordPatience, bindPatience, startPoll = time.Second, 5 * time.Second, 50 * time.Millisecond
	// reloadPatience is the bindPatience of a reload. It is longer, because other keys are served meanwhile. After either, the keys
	// stay refused until their pattern is binding.
	reloadPatience = 10 * time.Second
	// lookPatience is how long a status waits for the census of a pool.
	lookPatience = time.Second
)

// patternWatch is the state of the goroutine that joins the patterns of the fleets with the quorums of this proxy.
type patternWatch struct {
	all     *Pools
	quorums patterns.Quorums

	cfg        *config.Config // that of the latest step
	identities map[string]patterns.Identity
	recorders  map[string]*patterns.Recorder // by pool

	// since is when cfg was first seen, on World.Clock.
	since atomic.Int64
	// isInformed is set once each pool has had a plan or a record, if it can have any. isStarted is set when clients can connect.
	isInformed, isStarted atomic.Bool
}

// UseQuorums implements quorums.Pools.
func (all *Pools) UseQuorums(quorums patterns.Quorums) {
	all.patternWatch = &patternWatch{all: all, quorums: quorums}
}

// run returns nil when ctx ends.
func (w *patternWatch) run(ctx context.Context) error {
	for ctx.Err() == nil {
		w.identify(ctx)
		isInformed := true
		for name, p := range inOrder(w.all.current.Load().pools) {
			if w.recorders[name] == nil {
				w.recorders[name] = &patterns.Recorder{World: w.all.world, Open: func(quorum string) store.Register { return w.quorums.Text(quorum, patterns.RecordName) }}
			}
			isInformed = w.exchangeRecord(ctx, p, w.recorders[name]) && isInformed
		}
		w.isInformed.Store(isInformed)
		pause := patternsInterval
		if !w.isStarted.Load() {
			pause /= 5
		}
		w.all.world.Wait(ctx, w.all.world.Clock()+pause, nil)
	}
	return nil
}

// identify tells the table what the servers of the quorums have said.
func (w *patternWatch) identify(ctx context.Context) {
	cfg, identities := w.all.cfg(), map[string]patterns.Identity{}
	isNew := cfg != w.cfg
	if isNew {
		w.cfg, w.recorders = cfg, map[string]*patterns.Recorder{}
		w.since.Store(int64(w.all.world.Clock()))
	}
	if !cfg.Topology.Shared() {
		return
	}
	for _, name := range slices.Sorted(maps.Keys(cfg.Quorums)) {
		identities[name] = w.quorums.Identity(ctx, cfg, name)
	}
	if isNew || !reflect.DeepEqual(identities, w.identities) {
		w.identities = identities
		w.all.changePatterns(ctx, func(t *patterns.Table) { t.Identify(patterns.FileOf(cfg, identities)) })
	}
}

// exchangeRecord reads the record of a pool without a plan, and writes that of one with a permit. It returns false if it has asked in vain.
func (w *patternWatch) exchangeRecord(ctx context.Context, p *pool, r *patterns.Recorder) bool {
	table := w.all.patterns
	file := table.File()
	f, inFleet := p.rerouter.(*fleet.Fleet)
	switch {
	case len(file.Patterns) == 0:
	case p.awaitsPlan():
		settled, ok := r.Read(ctx, file, rerouting.ListOf(p.Config()))
		if ok {
			table.UseRecord(p.name, settled)
		}
		return ok
	case !inFleet:
		if table.FleetSearches(p.name) && !table.AwaitsSettling() { // the servers at the URLs have returned without a plan
			table.UseRecord(p.name, nil)
		}
	case f.Plan() != nil && f.View().PermitSeconds > 0:
		r.Write(ctx, file, f.Plan(), f.View().Decides)
	}
	return true
}

// awaitsPlan reports whether the pool may be a fleet's, but serves no keys for want of its plan.
func (p *pool) awaitsPlan() bool {
	_, inFleet := p.rerouter.(*fleet.Fleet)
	_, hasPlan := p.all.patterns.Planned(p.name)
	return !hasPlan && (inFleet || p.sidecar != nil && p.sidecar.barsAll())
}

// AwaitPatterns implements quorums.Pools.
func (all *Pools) AwaitPatterns(areNew bool) {
	w, began := all.patternWatch, all.world.Clock()
	defer w.isStarted.Store(true)
	await := func(patience time.Duration, isPending func() bool) {
		for isPending() && all.world.Clock() < began+patience && all.loops.ctx.Err() == nil {
			all.world.Wait(all.loops.ctx, all.world.Clock()+startPoll, nil)
		}
	}
	for name, p := range inOrder(all.current.Load().pools) {
		await(recordPatience, func() bool { return p.awaitsPlan() && !w.isInformed.Load() })
		if f, inFleet := p.rerouter.(*fleet.Fleet); inFleet && areNew {
			await(recordPatience, func() bool { // for the plan in the store
				_, isKnown := all.patterns.Unfollowed(name)
				return all.store != nil && !isKnown && len(all.patterns.File().Patterns) > 0
			})
			isUnbound := func() bool {
				if all.store == nil {
					return all.patterns.AwaitsBinding()
				}
				return f.Plan() != nil && len(all.patterns.Unbound(name)) > 0
			}
			await(recordPatience, isUnbound)
			await(bindPatience, func() bool { return isUnbound() && len(all.patterns.File().Accepting) > 0 })
		}
	}
	if all.cfg().Topology.Shared() && all.patterns.AwaitsIdentity() {
		await(all.world.Clock()-began+recordPatience, all.patterns.AwaitsIdentity)
		all.refuse(all.loops.ctx) // the result may still be on its way to the loops
	}
}

// AwaitBinding waits for at most reloadPatience until the keys of the patterns that a reload has added are served.
func (c *Change) AwaitBinding(ctx context.Context) {
	all := c.all
	if patterns.FileOf(c.from.Config, nil).Digest() == all.patterns.File().Digest() {
		return
	}
	for end := all.world.Clock() + reloadPatience; all.patterns.AwaitsBinding() && all.world.Clock() < end; {
		if all.world.Wait(ctx, all.world.Clock()+startPoll, nil); ctx.Err() != nil {
			return
		}
	}
	if all.patterns.AwaitsBinding() {
		all.log.Warn("the new locks or counters are refused until the fleet has confirmed them: see ringmain status")
	}
	all.refuse(all.loops.ctx) // the binding plan may still be on its way to the loops
}

// AwaitsSettling implements quorums.Pools.
func (all *Pools) AwaitsSettling() bool { return all.patterns.AwaitsSettling() }

// RefuseClaimed implements quorums.Pools. It also waits if nothing changes, because an earlier call may not have reached the loops yet.
func (all *Pools) RefuseClaimed(claims func() []*proxy.QuorumKeys) {
	all.patterns.Claim(claims)
	all.refuse(all.loops.ctx)
}

// changePatterns edits the table, and waits until the event loops have its new refusals, if any.
func (all *Pools) changePatterns(ctx context.Context, edit func(*patterns.Table)) {
	before := all.patterns.Refusals()
	if edit(all.patterns); all.patterns.Refusals() != before {
		all.refuse(ctx)
	}
}

// heedUnfollowed makes the event loops refuse the patterns of a fleet that the pool's Sidecar has found. It does not wait for them.
func (p *pool) heedUnfollowed(ctx context.Context) {
	table := p.all.patterns
	if found := p.sidecar.unfollowed(); len(found.Patterns) > 0 {
		table.Heed(p.name, found)
		p.all.loops.post(ctx, func(core *proxy.Core) { core.Refuse(table.Refusals()) })
	}
}

// refuse lets each loop read the table itself, so that the latest refusals win if several goroutines call it.
func (all *Pools) refuse(ctx context.Context) {
	all.loops.each(ctx, func(core *proxy.Core) { core.Refuse(all.patterns.Refusals()) })
}

func (h host) PatternTable() *patterns.Table { return h.all.patterns }

func (h host) Refuse(ctx context.Context) { h.all.refuse(ctx) }

func (h host) FindKeys(ctx context.Context, address, match string, wanted func(key []byte) bool, found func(name string, ms int64)) error {
	return h.access.Load().Do(ctx, address, func(client redisconn.Client) error {
		return copies.FindInAllDatabases(ctx, client, h.Config().Refuges(), match, wanted, found)
	})
}

// LookForIgnorers lets the next status show proxies that ignore the patterns, if this one cannot see whether its fleets have members.
// Any goroutine may call it.
func (all *Pools) LookForIgnorers(ctx context.Context) {
	for _, p := range inOrder(all.current.Load().pools) {
		f, inFleet := p.rerouter.(*fleet.Fleet)
		if !inFleet || f.Plan() == nil {
			continue
		}
		if members := f.State(); members == nil || !members.StoreAnswers {
			p.lookForIgnorers(ctx, f.Plan())
		}
	}
}

// lookForIgnorers uses the first server that is not known to be down.
func (p *pool) lookForIgnorers(ctx context.Context, plan *state.Plan) {
	ctx, cancel := p.all.world.WithTimeout(context.WithoutCancel(ctx), lookPatience) // later callers get the result, too
	defer cancel()
	for slot, s := range plan.Servers {
		if s.Name == "" || s.Down != "" || isSilence(p.lastProbesOf(slot, s.Address)[s.Address].condition) {
			continue
		}
		p.lookout.Look(plan, p.all.world.Clock(), func() (string, error) { return p.checks.clientList(ctx, s.Address) })
		return
	}
}
