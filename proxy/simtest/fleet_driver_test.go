package simtest

import (
	"context"
	"errors"
	"iter"
	"slices"
	"time"

	"ringmain/internal/backend"
	"ringmain/internal/pools/topology"
	"ringmain/proxy"
	"ringmain/proxy/servers"
	"ringmain/resp"
	"ringmain/router"
)

// driver runs a pool's controller as a coroutine: slow operations start on the proxy's loops, and the controller
// continues when they are done. It implements topology.World.
type driver struct {
	p          *incarnation
	name       string // of the incarnation
	controller *topology.Controller
	control    []*backend.Server
	resume     func() (struct{}, bool)
	stop       func()
	yield      func(struct{}) bool
	stopped    bool
	scheduled  bool // it resumes soon
	woken      bool // something has changed since Wait returned

	served bool
	// changing is set while keys change their places. change is the time when this began.
	changing bool
	change   time.Duration
	// behind is only used by the mutant noBarrier: the time when each loop will have carried out all
	// changes so far.
	behind [2]time.Duration
	// overflown has, for each server, the loops whose record of missed writes is simulated to be too
	// long.
	overflown map[int]map[int]bool
	// epoch is the newest epoch for which a marker was sent.
	epoch uint64
	// returning is set while a server returns to service. held is the number of that server.
	returning bool
	held      int
}

var errStopped = errors.New("the proxy is gone")

// newDriver creates the controller of a new proxy process. It runs when the driver is resumed.
func newDriver(p *incarnation, name string, cfg *proxy.Config) *driver {
	s := &driver{p: p, name: name, changing: true, change: p.f.gone, overflown: map[int]map[int]bool{}}
	set := topology.Settings{
		Pool: "main", Refuge: refuge, Flush: p.f.kind.flush, MaxOut: func(int) int { return p.f.kind.maxOut }, Incarnation: name,
		Interval: watchInterval, Log: p.f.log,
		Await:         func(context.Context, <-chan struct{}) bool { return true }, // requests stay with the controller, but nobody waits for them
		StatusChanged: func(server int, status topology.Status) { p.status[server] = status },
		Owner: func(topology.Layout) (func(key []byte) int, error) { // the list never changes
			return func(key []byte) int { return int(cfg.Snapshot.Home(0, key).Server) }, nil
		},
	}
	for _, opt := range cfg.Backends {
		set.Servers = append(set.Servers, topology.Listed{Name: opt.Name, Address: opt.Address, Weight: 1})
	}
	var world topology.World = s
	if p.f.mutant.world != nil {
		world = p.f.mutant.world(s)
	}
	s.controller = topology.New(set, world)
	s.resume, s.stop = iter.Pull(func(yield func(struct{}) bool) {
		s.yield = yield
		s.controller.Run()
	})
	for _, opt := range cfg.Backends {
		own := *opt
		own.Suspect, own.Changed, own.Facts = nil, nil, &backend.Facts{}
		s.control = append(s.control, backend.NewServer(tapped{p.f.loops[0], p.f.tap(p.f.mutant.control)}, &own))
	}
	return s
}

func (s *driver) begin() { s.resumeSoon() }

// halt ends the coroutine when its process dies.
func (s *driver) halt() {
	s.stopped = true
	s.stop()
}

// resumeSoon resumes the controller after a short random time.
func (s *driver) resumeSoon() {
	if s.scheduled || s.stopped {
		return
	}
	s.scheduled = true
	f := s.p.f
	soon := f.between(0, 200*time.Microsecond)
	if f.mutant.slowController && f.w.Rand().IntN(5) == 0 {
		soon = f.between(0, 100*time.Millisecond)
	}
	f.control().After(soon, func() {
		s.scheduled = false
		s.resume()
	})
}

// await yields until a condition holds. It reports false if the proxy has died.
func (s *driver) await(cond func() bool) bool {
	for !s.stopped && !cond() {
		if !s.yield(struct{}{}) {
			s.stopped = true
		}
	}
	return !s.stopped
}

func (s *driver) healthChanged(server int, down string) {
	s.controller.HealthChanged(server, down)
	s.woken = true
	s.resumeSoon()
}

func (s *driver) changed(server int) {
	s.controller.ProcessChanged(server)
	s.woken = true
	s.resumeSoon()
}

// drain begins to drain a server. It does not wait until the server is out.
func (s *driver) drain(server int) {
	s.ask(func(ctx context.Context, wake func()) { _ = s.controller.Drain(ctx, server, wake) })
}

func (s *driver) undrain(server int) {
	s.ask(func(ctx context.Context, wake func()) { _ = s.controller.Undrain(ctx, server, wake) })
}

func (s *driver) adopt() {
	s.ask(func(ctx context.Context, wake func()) { _ = s.controller.Adopt(ctx, true, wake) })
}

// ask makes a request to the controller, as an operator does.
func (s *driver) ask(request func(ctx context.Context, wake func())) {
	request(context.Background(), func() {
		s.woken = true
		s.resumeSoon()
	})
}

// Now implements topology.World.
func (s *driver) Now() time.Time { return s.p.f.control().Now() }

// Wait implements topology.World.
func (s *driver) Wait(until time.Time) bool {
	if s.stopped {
		return false
	}
	due := false
	timer := s.p.f.control().After(until.Sub(s.Now()), func() {
		due = true
		s.resumeSoon()
	})
	ok := s.await(func() bool { return due || s.woken })
	timer.Stop()
	s.woken = false
	return ok
}

// Call implements topology.World.
func (s *driver) Call(server, database int, args ...string) ([]byte, error) {
	if s.stopped {
		return nil, errStopped
	}
	if args[0] == "UNLINK" {
		args = slices.Clone(args)
		slices.Sort(args[1:]) // so that the run depends on the seed only
	}
	f := s.p.f
	a := &answer{then: s.resumeSoon}
	f.loops[0].Post(func() {
		s.control[server].Conn(2, database).Send(a, 0, resp.AppendCommand(nil, args...), true, false)
	})
	if !s.await(func() bool { return a.done }) {
		return nil, errStopped
	}
	if args[0] == "SET" && args[1] == topology.MarkerKey {
		s.epoch = max(s.epoch, epochOf(args[2]))
	}
	if args[0] == "FLUSHALL" && s.served {
		f.stats.emptied++
	}
	f.w.Logf("controller", "%d %.100q: %.100q %v", server, args, a.reply, a.err)
	return a.reply, a.err
}

// answer receives the reply to a Call.
type answer struct {
	reply []byte
	err   error
	done  bool
	then  func()
}

func (a *answer) Reply(_ uint64, b []byte, last bool) {
	if a.reply = append(a.reply, b...); last {
		a.end(nil)
	}
}

func (a *answer) Failed(_ uint64, f *backend.Failure) { a.end(errors.New(f.Text)) }

func (a *answer) end(err error) {
	a.done, a.err = true, err
	a.then()
}

// onEachLoop calls the function do on each loop, and returns when all are done.
func (s *driver) onEachLoop(do func(*proxy.Core)) {
	if s.stopped {
		return
	}
	left := len(s.p.cores)
	for i, core := range s.p.cores {
		s.post(i, func() {
			do(core)
			left--
			s.resumeSoon()
		})
	}
	s.barrier(func() bool { return left == 0 })
}

// post calls the function do on a loop.
func (s *driver) post(loop int, do func()) {
	f := s.p.f
	if f.mutant.noBarrier {
		s.behind[loop] = max(s.behind[loop], f.w.Now()) + f.between(0, 200*time.Millisecond)
		f.loops[loop].After(s.behind[loop]-f.w.Now(), do)
		return
	}
	f.loops[loop].Post(do)
}

// barrier waits until all loops have carried out a change.
func (s *driver) barrier(done func() bool) {
	if !s.p.f.mutant.noBarrier {
		s.await(done)
	}
}

// TakeOut implements topology.World.
func (s *driver) TakeOut(server int, reason string) {
	s.p.f.w.Logf("controller", "TakeOut %d %s", server, reason)
	s.changeBegan()
	s.p.f.stats.takenOut++
	s.onEachLoop(func(c *proxy.Core) { c.Servers.TakeOut(server, reason) })
}

// Hold implements topology.World.
func (s *driver) Hold(server int, prepared router.View, vacated []topology.Vacated) {
	if s.stopped {
		return
	}
	s.returning, s.held = !prepared.Out.Has(server), server
	s.p.f.w.Logf("controller", "Hold %d %+v %+v", server, prepared, vacated)
	s.changeBegan()
	var places []router.Place
	for _, l := range vacated {
		p := router.Place{Server: int32(l.Server)}
		if l.Refuge {
			p.Database, p.Rerouted = refuge, true
		}
		places = append(places, p)
	}
	awaited := len(s.p.cores)
	for i, core := range s.p.cores {
		s.post(i, func() {
			core.Servers.Hold(0, server, prepared, places, func() {
				awaited--
				s.resumeSoon()
			})
		})
	}
	s.barrier(func() bool { return awaited == 0 })
}

// changeBegan records that places begin to change.
func (s *driver) changeBegan() {
	if !s.changing && !s.stopped {
		s.changing, s.change = true, s.p.f.w.Now()
	}
}

// Serve implements topology.World.
func (s *driver) Serve(view router.View, uses []topology.Use) {
	if s.stopped {
		return
	}
	f := s.p.f
	f.w.Logf("controller", "Serve %+v %+v", view, uses)
	list := make([]servers.Use, len(uses))
	for i, u := range uses {
		list[i] = servers.Use{Down: u.Down, RunID: u.RunID, Address: f.servers[i].Address()}
	}
	s.changeBegan()
	next := placement{f.snapshot.WithView(0, view), view.Out}
	f.before = append(f.before, next) // until the view is served everywhere, either may apply
	s.onEachLoop(func(c *proxy.Core) { c.Servers.Serve(0, view, 0, list) })
	if s.stopped {
		return
	}
	if s.returning {
		f.stats.returns++
	}
	if slices.ContainsFunc(f.keys, func(key string) bool { return next.home(key).place.Rerouted }) {
		f.stats.rerouted++
	}
	s.returning = false
	f.moved(s.change, next)
	s.changing, s.served, f.epoch = false, true, s.epoch
}

// TakeMissed implements topology.World. Sometimes it simulates a record that became too long: the
// keys are missing, and the record is marked as incomplete.
func (s *driver) TakeMissed(server int) topology.Missed {
	var whole topology.Missed
	if s.stopped {
		return whole
	}
	f := s.p.f
	for loop := range s.p.cores {
		if f.w.Rand().IntN(16) == 0 {
			if s.overflown[server] == nil {
				s.overflown[server] = map[int]bool{}
			}
			s.overflown[server][loop] = true
		}
	}
	left := len(s.p.cores)
	for i, core := range s.p.cores {
		s.post(i, func() {
			p := core.Servers.TakeMissed(server)
			if s.overflown[server][i] {
				p.Keys, p.Incomplete = nil, !f.mutant.overflow
			}
			whole.Keys = append(whole.Keys, p.Keys...)
			whole.Incomplete, whole.Flushed = whole.Incomplete || p.Incomplete, whole.Flushed || p.Flushed
			left--
			s.resumeSoon()
		})
	}
	s.await(func() bool { return left == 0 })
	return whole
}

// ForgetMissed implements topology.World.
func (s *driver) ForgetMissed(server int) {
	delete(s.overflown, server)
	s.onEachLoop(func(c *proxy.Core) { c.Servers.ForgetMissed(server) })
}

// placement tells where keys are in a view.
type placement struct {
	*router.Snapshot
	out router.ServerSet
}

func (p placement) home(key string) home {
	place := p.Pick(0, []byte(key))
	if !place.Rerouted && p.out.Has(int(place.Server)) {
		return home{}
	}
	return home{place, true}
}

// moved tells the history which keys have changed their place since a time.
func (f *fleet) moved(since time.Duration, next placement) {
	for _, key := range f.keys {
		for _, before := range f.before {
			if before.home(key) != next.home(key) {
				f.history.Forget(since, f.w.Now(), key)
				break
			}
		}
	}
	f.before = []placement{next}
}
