package simtest

import (
	"context"
	"fmt"
	"slices"
	"time"

	"ringmain/internal/api"
	"ringmain/internal/config"
	"ringmain/internal/ioloop"
	"ringmain/internal/ioloop/sim"
	"ringmain/internal/state"
	"ringmain/internal/state/record"
	"ringmain/internal/testkit/sidecarcheck"
)

// This file has the faults that test waiting commands and permits which are given back. All end by themselves.

func pickOne[T any](r *sidecarRun, list []T) T { return list[r.w.Rand().IntN(len(list))] }

// setWait gives later sidecars another timeouts.reroute.
func (r *sidecarRun) setWait(limit time.Duration) {
	file, pool := *r.file, *r.file.Pools["main"]
	pool.Timeouts.Reroute = config.Duration(limit)
	file.Pools = map[string]*config.Pool{"main": &pool}
	r.file = &file
}

// chooseWait turns waiting off in some runs, and gives others a limit that their faults outlast.
func (r *sidecarRun) chooseWait() {
	if limit := pickOne(r, []time.Duration{0, 2 * time.Second, -1, -1, -1, -1}); limit >= 0 {
		r.note("timeouts.reroute is %v", limit)
		r.setWait(limit)
	}
}

// longestWait is what no fault may cost a command. Before it begins to wait for a reroute, it may wait for a change or a slow reply.
func (r *sidecarRun) longestWait() time.Duration {
	timeouts := r.file.Pools["main"].Timeouts
	return time.Duration(max(timeouts.Reroute, timeouts.Slow, 5*config.Second) + 2*timeouts.Request)
}

// wasTroubledAt reports whether a freeze or a cut of the sidecar can explain that a command from this time fails.
func (p *sidecar) wasTroubledAt(sent time.Duration) bool {
	const recovery = 5 * time.Second
	return p.troubledUntil > 0 && sent < p.troubledUntil+recovery
}

func (p *sidecar) freeze(lasts time.Duration, loops ...*sim.Loop) {
	end := p.r.w.Now() + lasts
	p.frozenUntil, p.troubledUntil = max(p.frozenUntil, end), max(p.troubledUntil, end)
	for _, loop := range loops {
		p.r.note("%s freezes for %v", loop.Name(), lasts)
		loop.Stall(lasts)
	}
}

// laggingLoop is an event loop that can go on serving its clients while it leaves the functions waiting that are posted to it.
type laggingLoop struct {
	ioloop.Loop
	waiting []func() // nil unless it lags
}

func (l *laggingLoop) Post(f func()) bool {
	if l.waiting == nil {
		return l.Loop.Post(f)
	}
	l.waiting = append(l.waiting, f)
	return true
}

// lag keeps the plans from the last event loop of a sidecar that serves.
func (p *sidecar) lag(lasts time.Duration) {
	l := p.watched[len(p.watched)-1].(*laggingLoop)
	if l.waiting != nil {
		return
	}
	p.r.note("%s/%d lags for %v", p.host, len(p.watched)-1, lasts)
	p.troubledUntil, p.frozenUntil = max(p.troubledUntil, p.r.w.Now()+lasts), max(p.frozenUntil, p.r.w.Now()+lasts)
	l.waiting = []func(){}
	l.After(lasts, func() {
		for _, f := range l.waiting {
			l.Loop.Post(f)
		}
		l.waiting = nil
	})
}

// cut delays what the sidecar sends to some servers, or their replies, or both.
func (p *sidecar) cut(lasts time.Duration, servers ...*server) {
	r := p.r
	p.troubledUntil = max(p.troubledUntil, r.w.Now()+lasts)
	way := pickOne(r, []string{"requests", "replies", "both", "both"})
	for _, host := range servers {
		r.note("%s is cut off from %s for %v (%s)", p.host, host.Address(), lasts, way)
		set := func(on bool) {
			r.w.Partition(p.host, host.Loop.Host(), on && way != "replies")
			r.w.Partition(host.Loop.Host(), p.host, on && way != "requests")
		}
		set(true)
		r.chaos.After(lasts, func() { set(false) })
	}
}

// leaveWritesUnderWay stalls a server of the cache for a moment, and returns while writes are on their way to it.
func (r *sidecarRun) leaveWritesUnderWay(host *server) {
	const moment = 30 * time.Millisecond
	list := r.serving()
	if len(list) == 0 {
		return
	}
	host.Loop.Stall(moment + time.Millisecond)
	for range 3 {
		database := r.w.Rand().IntN(sidecarDatabases)
		r.useCache(pickOne(r, list), database, r.audit.NewWriter(database, r.tagOf(host)), r.upTo(moment/2))
	}
	r.director.sleep(moment / 2)
}

func (r *sidecarRun) tagOf(host *server) string { return sidecarTags()[slices.Index(r.cache, host)] }

// isolate keeps a server from all sidecars but one, which can go on using it when the others have given it up.
func (r *sidecarRun) isolate(host *server) (end func()) {
	list, lasts := r.present(), r.between(time.Second, 5*time.Second)
	for n, i := range r.w.Rand().Perm(len(list)) {
		if n > 0 || len(list) < 3 {
			list[i].cut(lasts, host)
		}
	}
	until := r.director.Clock() + lasts
	return func() { r.director.Wait(context.Background(), until, nil) }
}

// swallow is a hang that loses what is on its way to the server, and lasts until the keys are rerouted. So the server keeps older values.
func (r *sidecarRun) swallow(host *server) (end func()) {
	for _, p := range r.present() {
		r.w.Forget(p.host, host.Loop.Host())
	}
	r.note("%s loses what its connections send", host.Address())
	r.leaveWritesUnderWay(host)
	end = r.hang(host)
	r.awaitService()
	return end
}

// restartAll is a rolling restart of the cache from its dumps. It may be too hasty for the fleet.
func (r *sidecarRun) restartAll(first *server) (end func()) {
	isPatient := r.w.Rand().IntN(2) == 0
	for _, host := range r.cache {
		if host == first {
			continue
		}
		r.dump(host)
		r.director.sleep(r.between(0, 500*time.Millisecond))
		restart := r.crash(host)
		r.director.sleep(r.between(0, 500*time.Millisecond))
		if restart(); isPatient {
			r.awaitCache()
		}
	}
	return r.crash(first)
}

// operate sends an operator's request to a random sidecar, and waits for the answer or the sidecar's end.
func (r *sidecarRun) operate(what string, request func(context.Context, api.Operator) error) (isAnswered bool) {
	r.awaitAll(func(*sidecar) bool { return true }, "")
	p := pickOne(r, r.serving())
	r.note("an operator asks %s to %s", p.host, what)
	p.pace.Go(func() {
		ctx, cancel := p.pace.WithTimeout(context.Background(), orderPatience)
		defer cancel()
		r.note("the answer to %s is %v", what, request(ctx, p.pools.Operator()))
		isAnswered = true
	})
	for !isAnswered && !p.pace.killed {
		r.director.sleep(20 * time.Millisecond)
	}
	return isAnswered
}

const orderPatience = 10 * time.Second

func (r *sidecarRun) plansADrain() bool {
	p := r.plan
	return p != nil && (p.Intent != nil || len(p.Vacated) > 0 || slices.ContainsFunc(p.Servers, func(s state.Planned) bool { return s.Drained }))
}

// drain may be refused, or completed by a later coordinator.
func (r *sidecarRun) drain(host *server) (end func()) {
	node := r.file.Pools["main"].Nodes[slices.Index(r.cache, host)].Name
	isAnswered := r.operate("drain "+node, func(ctx context.Context, o api.Operator) error { return o.Drain(ctx, "main", node) })
	for end := r.w.Now() + orderPatience; !isAnswered && !r.plansADrain() && r.w.Now() < end; { // the order can outlive its sidecar
		r.director.sleep(20 * time.Millisecond)
	}
	return func() {
		r.await(func() string {
			r.operate("undrain "+node, func(ctx context.Context, o api.Operator) error { return o.Undrain(ctx, "main", node) })
			if !r.plansADrain() {
				return ""
			}
			r.director.sleep(500 * time.Millisecond)
			return node + " stays drained"
		})
	}
}

// meddleUntil adds small faults at random times.
func (r *sidecarRun) meddleUntil(enough *bool) {
	for rng := r.w.Rand(); !*enough; r.director.sleep(r.between(0, 2*time.Second)) {
		host, list := pickOne(r, r.cache), r.serving()
		switch kind := rng.IntN(10); {
		case kind < 2:
			r.evictKeys(host)
		case kind < 4:
			r.evict(host, pickOne(r, []string{state.MarkerKey, state.NoticeKey, state.RosterKey, record.Key(rng.IntN(len(r.cache)))}))
		case kind == 4:
			r.evictRosters()
		case kind == 5:
			r.fill(host)
		case len(list) == 0:
		case kind == 6:
			r.w.ResetOne(pickOne(r, list).host, host.Loop.Host())
		case kind < 9:
			r.harm(pickOne(r, list), host)
		default:
			r.runSlowScript(pickOne(r, list), host)
		}
	}
}

// runSlowScript keeps a server busy for up to half of timeouts.slow. The script has sometimes been quick so far.
func (r *sidecarRun) runSlowScript(p *sidecar, host *server) {
	const isSlow = "slow"
	lasts, quickCalls := r.between(100*time.Millisecond, 2*time.Second), pickOne(r, []int{0, 0, 4})
	r.note("%s gets a script of %v after %d quick calls", host.Address(), lasts, quickCalls)
	host.Cost = func(args [][]byte) time.Duration {
		if string(args[len(args)-1]) != isSlow {
			return 0
		}
		r.reached[slowScript]++
		return lasts
	}
	call := []string{"EVAL", fmt.Sprint("return ", r.w.Rand().IntN(3)), "1", "script:" + r.tagOf(host)}
	calls := append(slices.Repeat([][]string{call}, quickCalls), append(slices.Clone(call), isSlow))
	r.converse(p, calls, func([]string, []byte) {}).start()
}

// evictKeys removes some of the applications' keys, also from the refuges.
func (r *sidecarRun) evictKeys(host *server) {
	r.note("%s evicts keys", host.Address())
	for _, database := range []int{0, 1, refuge - 1, refuge} {
		for _, tag := range sidecarTags() {
			host.Remove(database, tag+pickOne(r, []string{"0", "1", "2", "raced"}))
		}
	}
}

// evict removes a key of Ringmain. A process that no plan names keeps its marker, without which it would be taken for a stranger. It
// may be one, which is only allowed a roster together with a notice.
func (r *sidecarRun) evict(host *server, key string) {
	isNeeded := key == state.MarkerKey || key == state.NoticeKey && host.Has(refuge, state.RosterKey)
	if isNeeded && (r.plan == nil || !isItsProcess(r.plan.Servers[slices.Index(r.cache, host)], host)) {
		return
	}
	before := host.Len(refuge)
	if host.Remove(refuge, key); host.Len(refuge) == before {
		return
	}
	r.note("%s evicts %s", host.Address(), key)
	if key == state.RosterKey {
		r.reached[rosterEvicted]++
	}
}

func (r *sidecarRun) evictRosters() {
	for _, host := range r.cache {
		r.evict(host, state.RosterKey)
	}
}

// fill leaves a server without memory for a while.
func (r *sidecarRun) fill(host *server) {
	lasts := r.between(0, 3*time.Second)
	r.note("%s is full for %v", host.Address(), lasts)
	r.audit.Expect(sidecarcheck.ServerIsFull)
	host.OutOfMemory, r.fullUntil[host] = true, max(r.fullUntil[host], r.w.Now()+lasts)
	r.chaos.After(lasts, func() { host.OutOfMemory = false })
}

// harm keeps a sidecar, or a part of it, from following the plans. Unless it is killed, it still reaches the server spared.
func (r *sidecarRun) harm(p *sidecar, spared *server) {
	lasts := r.between(100*time.Millisecond, pickOne(r, []time.Duration{time.Second, 2 * time.Second, 5 * time.Second}))
	switch kind := r.w.Rand().IntN(10); {
	case p.gone:
	case len(p.loops) > 1 && kind%2 == 0:
		p.lag(lasts)
	case kind < 4:
		p.freeze(lasts, p.control)
	case kind < 5:
		p.freeze(lasts, pickOne(r, p.loops))
	case kind == 5:
		p.freeze(lasts, p.allLoops()...)
	case kind < 8:
		p.cut(lasts, slices.DeleteFunc(slices.Clone(r.cache), func(host *server) bool { return host == spared })...)
	case kind == 8:
		p.cut(lasts, r.quorum...)
	default:
		r.note("%s is killed", p.host)
		p.kill()
		r.addSidecar()
	}
}

// ambush returns a function for sidecarRun.planned. It lets clients race after each change. If isRough is set, it also strikes some
// sidecars just before or after they read an announcement.
func (r *sidecarRun) ambush(enough *bool, isRough bool) func(*state.Plan) {
	rng, strikes, changing := r.w.Rand(), 4, -1
	return func(plan *state.Plan) {
		list := r.serving()
		if plan.Change == nil && changing >= 0 {
			r.race(sidecarTags()[changing])
			changing = -1
		}
		if plan.Change == nil || changing >= 0 || len(list) == 0 {
			return
		}
		if changing = plan.Change.Server; plan.Moves() {
			changing = append(slices.Concat(plan.Vacated, plan.Change.Vacated), 0)[0]
		}
		if !isRough || *enough || strikes == 0 || rng.IntN(2) == 0 {
			return
		}
		strikes--
		r.reached[sidecarAmbushed]++
		host := r.cache[changing]
		r.chaos.After(pickOne(r, []time.Duration{0, 0, r.between(0, 30*time.Millisecond), r.between(0, 250*time.Millisecond)}), func() {
			switch r.harm(pickOne(r, list), host); rng.IntN(6) {
			case 0, 1:
				r.evictRosters()
			case 2:
				r.fill(pickOne(r, r.cache))
			}
		})
	}
}

// race lets some sidecars read and write one key for half a permit or so.
func (r *sidecarRun) race(tag string) {
	database, list := r.w.Rand().IntN(sidecarDatabases), r.serving()
	for n, i := range r.w.Rand().Perm(len(list)) {
		if p := list[i]; n < 2 || p.troubledUntil > r.w.Now() {
			for range p.loops {
				r.useCache(p, database, r.audit.NewRacer(database, tag, 8), r.upTo(120*time.Millisecond))
			}
		}
	}
}
