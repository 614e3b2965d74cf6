package fleet

import (
	"context"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"ringmain/internal/backend"
	"ringmain/internal/pools/coordination"
	"ringmain/internal/pools/pace"
	"ringmain/internal/pools/remote"
	"ringmain/internal/pools/rerouting"
	"ringmain/internal/pools/state"
	"ringmain/internal/pools/store"
	"ringmain/internal/pools/topology"
)

// membership has the fields of the type Fleet that are needed if this proxy uses the store (topology.store). The
// coordinator is one of the proxies that use the store, and decides which servers are in use.
type membership struct {
	// These four fields are nil if this proxy does not use the store. It then only follows the plan.
	plans   store.Register // the plan
	beats   store.Register // the coordinator's heartbeat
	reports store.Register // the findings of each proxy's health checks
	orders  store.Register // the requests of operators

	checked chan struct{} // wakes exchangeReports when the findings of the health checks have changed

	mu           sync.Mutex
	down         map[int]state.Condition // servers that this proxy's health checks consider down, and why
	agreed       map[int]state.Condition // servers that most proxies consider down, and why
	told         map[int]state.Condition // those of them that no slow command excuses
	silent       []string                // the addresses of the awaited replicas that do not answer this proxy
	agreedSilent []string                // those that do not answer most proxies
	controller   *topology.Controller    // nil unless this proxy is the coordinator

	leading atomic.Pointer[rerouting.Control] // the coordinator's connections, nil unless this proxy is the coordinator
	rival   sync.Once                         // so that reportRival logs only once
	ended   atomic.Pointer[string]            // why this coordinator no longer reroutes; nil if it still does
}

const (
	// When the coordinator's heartbeat has not changed for heartbeatTimeout, another proxy takes over. But if a proxy is
	// cut off from a server that most other proxies reach, it waits for cutOffHeartbeatTimeout instead. So a proxy that
	// reaches all servers takes over first.
	heartbeatTimeout       = 2 * fleetPermit
	cutOffHeartbeatTimeout = 3 * heartbeatTimeout
	// If the coordinator is cut off from a server for longer than resignAfter, it resigns.
	resignAfter = 2 * heartbeatTimeout
)

// coordinate makes this proxy the coordinator whenever there is no other coordinator. It returns when ctx ends.
func (f *Fleet) coordinate(ctx context.Context) {
	tick := pace.Every(f.world, fleetPermit/2)
	seen := &heartbeat{}
	yielding := false
	for ctx.Err() == nil {
		missing := f.coordinatorIsMissing(ctx, seen)
		yielding = missing && f.yields(ctx, yielding)
		if missing && !yielding {
			f.lead(ctx)
			seen.text, seen.since = "", 0
		}
		tick.Wait(ctx, nil)
	}
}

// heartbeat is the coordinator's latest heartbeat, as this proxy has seen it in the store.
type heartbeat struct {
	text  string        // as it is in the store
	since time.Duration // when this proxy first saw this text; 0 if it has not seen any heartbeat yet
	// storeFails is set if the store did not answer the latest request.
	storeFails bool
}

// coordinatorIsMissing reads the coordinator's heartbeat, and reports whether this proxy should try to become the
// coordinator. If the store does not answer, the result is false.
func (f *Fleet) coordinatorIsMissing(ctx context.Context, seen *heartbeat) bool {
	text, _, err := f.beats.Load(ctx)
	if fails := err != nil && ctx.Err() == nil; fails != seen.storeFails {
		seen.storeFails = fails
		if fails {
			f.log.Warn("the topology.store does not answer, so no server is taken out of service or put back into service", "pool", f.pool, "cause", err)
		} else {
			f.log.Info("the topology.store answers again", "pool", f.pool)
		}
	}
	if err != nil {
		return false
	}
	now := f.world.Clock()
	if text != seen.text || seen.since == 0 {
		seen.text, seen.since = text, now
	}
	if f.isCutOff() {
		return now-seen.since > cutOffHeartbeatTimeout
	}
	return text == "" || now-seen.since > heartbeatTimeout
}

// resignIfCutOff calls resign if this coordinator has been cut off from a server for longer than resignAfter. It returns
// then, or when ctx ends.
func (f *Fleet) resignIfCutOff(ctx context.Context, resign func()) {
	tick := pace.Every(f.world, fleetPermit/2)
	since := f.world.Clock()
	for tick.Wait(ctx, nil) {
		if now := f.world.Clock(); !f.isCutOff() {
			since = now
		} else if now-since > resignAfter {
			f.log.Warn("another proxy should decide which servers are in use: this one does not reach a server that others reach", "pool", f.pool)
			resign()
			return
		}
	}
}

// lead tries to make this proxy the coordinator. If this succeeds, lead returns when another proxy takes over, when this
// proxy resigns, or when ctx ends.
func (f *Fleet) lead(ctx context.Context) {
	latest := f.latest.Load()
	if latest == nil || f.world.Clock()-latest.askedAt > heartbeatTimeout {
		return // only a proxy that knows the latest plan can become the coordinator
	}
	ctx, stop := context.WithCancel(ctx)
	w := &coordinatorWorld{Fleet: f, ctx: ctx, control: rerouting.Control{World: f.world, Loop: f.loop}, permit: backend.Permit{Clock: f.world.Clock}}
	work := pace.Group{World: f.world}
	work.Go(func() { f.beat(ctx) })
	defer func() {
		stop()
		work.Wait()
	}()
	set := coordination.CoordinatorSettings{Pace: f.world, Name: f.name(), Host: f.host.AddressToward(ctx, latest.List()), Refuge: f.refuge, Hashing: f.hashing, Last: latest.Plan,
		Permit: fleetPermit, Margin: fleetMargin, Retry: fleetMargin, Rival: f.reportRival()}
	c := coordination.TakeRole(ctx, set, w, f.incarnation)
	if c == nil {
		return
	}
	if !w.control.Open(ctx, w.controlOptions(c)) {
		return
	}
	defer w.control.Close()
	work.Go(func() {
		defer stop()
		c.Run()
	})
	f.leading.Store(&w.control)
	defer f.leading.Store(nil)
	defer f.ended.Store(nil)
	controller := topology.New(f.settings(ctx, c, &w.control), c)
	f.setController(controller)
	f.log.Info("this proxy decides which servers are in use", "pool", f.pool, "term", c.Term())
	orders := f.newOrderRunner(controller, c.Term())
	work.Go(func() { orders.run(ctx) })
	work.Go(func() { f.followFiles(ctx, controller) })
	work.Go(func() { f.resignIfCutOff(ctx, stop) })
	controller.Run(ctx)
	f.setController(nil)
	f.log.Info("this proxy no longer decides which servers are in use", "pool", f.pool, "term", c.Term())
}

// controlOptions returns the options for the coordinator's connections to the servers, by server slot.
func (w *coordinatorWorld) controlOptions(c *coordination.Coordinator) []*backend.Options {
	options, list := rerouting.ControlOptions(w.options), c.List()
	for slot, opt := range options {
		opt.Name, opt.Address, opt.NoAddress = "", "", "is not in the list"
		if slot < len(list) {
			opt.Name, opt.Address = list[slot].Name, list[slot].Address
		}
		opt.ClientName, opt.Permit = remote.NamePrefix+remote.ControlName(c.Term()), &w.permit
		opt.Request = min(opt.Request, fleetPermit) // a server that hangs must not delay changes to the other servers
	}
	return options
}

// settings returns the settings of the controller.
func (f *Fleet) settings(ctx context.Context, c *coordination.Coordinator, control *rerouting.Control) topology.Settings {
	return topology.Settings{
		Pool: f.pool, Servers: c.List(), Hashing: c.Resumed().Layout.Hashing, Owner: state.Layout.Owner, Refuge: f.refuge,
		Moves:       f.moves(func() context.Context { return ctx }, f.board),
		MaxOut:      f.cfg.MaxDownInFleet,
		Incarnation: remote.ControlName(c.Term()), Interval: time.Duration(f.cfg.Health.Interval),
		Flush: f.cfg.OnNodeReturn == "flush",
		Fleet: &topology.FleetSettings{
			Coordinator: c,
			Busy:        func() bool { return f.vigil.Busy(f.world.Clock()) },
			File:        rerouting.ListOf(f.file()),
			Silent:      f.isSilent, Dissenter: f.host.Dissenter(),
		},
		Copies: rerouting.CopiesOf(f.host),
		Seed:   f.incarnation,
		Pin:    func(server int, runID string) { control.Pin(ctx, server, runID) },
		PinAt:  func(address, runID string) { control.PinAt(ctx, address, runID) },
		Log:    f.log, StatusChanged: c.Explain, Ended: func(reason string) { f.ended.Store(&reason) },
		Pace: f.world,
		Ask:  f.host.Ask,
	}
}

// setController sets the controller, and tells it which servers are down.
func (f *Fleet) setController(c *topology.Controller) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.controller = c
	f.tellController()
}

// decides reports whether this proxy is the coordinator now.
func (f *Fleet) decides() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.controller != nil
}

// Obstacle implements rerouting.Rerouter. Only the coordinator knows it.
func (f *Fleet) Obstacle() state.Condition {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.controller == nil {
		return state.Condition{}
	}
	return f.controller.Obstacle()
}

// name returns the name under which operators see this proxy.
func (f *Fleet) name() string {
	host, err := os.Hostname()
	if err != nil {
		host = "unknown"
	}
	return host + "/" + f.incarnation[:min(8, len(f.incarnation))]
}

// beat renews the coordinator's heartbeat in the store until ctx ends.
func (f *Fleet) beat(ctx context.Context) {
	tick := pace.Every(f.world, fleetPermit/3)
	for ctx.Err() == nil {
		if _, revision, err := f.beats.Load(ctx); err == nil {
			_, _, _ = f.beats.Swap(ctx, revision, f.incarnation+" "+f.world.Now().Format(time.RFC3339Nano))
		}
		tick.Wait(ctx, nil)
	}
}

// HealthChanged implements rerouting.Rerouter.
func (f *Fleet) HealthChanged(_ context.Context, server int, down state.Condition) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if down.IsZero() {
		delete(f.down, server)
	} else {
		f.down[server] = down
	}
	select {
	case f.checked <- struct{}{}:
	default:
	}
}

// The plan has the run id of each server's process. processChanged is called when a new connection to a server has
// reached a process with another run id.
func (f *Fleet) processChanged(server int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.controller != nil {
		f.controller.ProcessChanged(server)
	}
}

// coordinatorWorld implements coordination.FleetWorld.
type coordinatorWorld struct {
	*Fleet
	ctx     context.Context // ends when this proxy is no longer the coordinator
	control rerouting.Control
	permit  backend.Permit
}

// Call implements coordination.FleetWorld.
func (w *coordinatorWorld) Call(ctx context.Context, server, database int, args ...string) ([]byte, error) {
	return w.control.Call(ctx, server, database, args...)
}

// CallAt implements coordination.FleetWorld.
func (w *coordinatorWorld) CallAt(ctx context.Context, address string, args ...string) ([]byte, error) {
	return w.control.CallAt(ctx, address, args...)
}

// Connect implements coordination.FleetWorld.
func (w *coordinatorWorld) Connect(server int, to state.Listed) {
	w.control.Connect(w.ctx, server, to)
}

// MayActUntil implements coordination.FleetWorld.
func (w *coordinatorWorld) MayActUntil(t time.Duration) { w.permit.Set(t) }

// Load implements coordination.FleetWorld.
func (w *coordinatorWorld) Load() (string, uint64, error) { return w.plans.Load(w.ctx) }

// Swap implements coordination.FleetWorld.
func (w *coordinatorWorld) Swap(revision uint64, value string) (uint64, bool, error) {
	return w.plans.Swap(w.ctx, revision, value)
}

// reportRival returns a function to call when another fleet uses the same servers. The function logs this as an error,
// but only at its first call.
func (f *Fleet) reportRival() func(server string) {
	return func(server string) {
		f.rival.Do(func() {
			f.log.Error("other proxies reroute the same servers with another topology.store or prefix: clients can read old values until all use the same",
				"pool", f.pool, "node", server)
		})
	}
}
