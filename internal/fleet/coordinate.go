package fleet

import (
	"context"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"ringmain/internal/backend"
	"ringmain/internal/pace"
	"ringmain/internal/peers"
	"ringmain/internal/remote"
	"ringmain/internal/state"
	"ringmain/internal/store"
	"ringmain/internal/topology"
	"ringmain/internal/topology/coordination"
	"ringmain/internal/topology/rerouting"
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
	down         map[int]state.Condition  // servers that this proxy's health checks consider down, and why
	agreed       map[int]state.Condition  // servers that most proxies consider down, and why
	told         map[int]state.Condition  // see verdicts
	silent       []string                 // the addresses of the replicas that do not answer this proxy
	silences     map[string]time.Duration // how long each server that is late has left its requests unanswered
	agreedSilent []string                 // the replicas that do not answer most proxies
	found        findings
	reach        reach
	controller   *topology.Controller // nil unless this proxy is the coordinator

	// storeFailed is the latest time at which a request for the reports or the heartbeat has failed or was unusually late, or 0.
	// storeDelays measures how long these requests take.
	storeFailed atomic.Int64
	storeDelays pace.Delays
	// storeFailsSince is when the first of these requests was sent that have failed in a row, or 0.
	storeFailsSince atomic.Int64
	// deserted is the plan in use if all servers on the machine of its coordinator are silent, and otherwise nil.
	deserted atomic.Pointer[state.Plan]
	// awaited is set while clients of this proxy wait for a decision, or soon will.
	awaited atomic.Bool

	coordinator atomic.Pointer[coordination.Coordinator] // nil unless this proxy is the coordinator
	leading     atomic.Pointer[rerouting.Control]        // the coordinator's connections, nil unless this proxy is the coordinator
	rivalry     rivalry
	rival       sync.Once              // so that reportRival logs only once
	ended       atomic.Pointer[string] // why this coordinator no longer reroutes; nil if it still does
}

// coordinate makes this proxy the coordinator whenever there is no other coordinator. It returns when ctx ends.
func (f *Fleet) coordinate(ctx context.Context) {
	var watch heartbeatWatch
	f.rivalry.rivals.Interval = time.Duration(f.cfg.Health.Interval)
	for ctx.Err() == nil {
		if !f.coordinatorIsMissing(ctx, &watch) {
			f.rivalry.pause()
		} else if release, ok := f.claimServers(ctx); ok {
			if f.knowsLatestPlan() && f.claimHeartbeat(ctx, &watch) {
				if hasResigned := f.lead(ctx, watch.revision); hasResigned || ctx.Err() != nil {
					f.endHeartbeat(ctx)
				}
				watch = heartbeatWatch{}
			}
			release()
		}
		f.world.Wait(ctx, watch.nextLook(f.world.Clock()), nil)
	}
}

// latestPlanAge is for how long a proxy that has learnt the latest plan can become the coordinator.
const latestPlanAge = 2 * fleetPermit

func (f *Fleet) knowsLatestPlan() bool {
	latest := f.latest.Load()
	return latest != nil && f.world.Clock()-latest.askedAt <= latestPlanAge
}

// lead tries to make this proxy the coordinator. If this succeeds, lead returns when another proxy takes over, when this
// proxy resigns, or when ctx ends. beat is the revision of its heartbeat.
func (f *Fleet) lead(ctx context.Context, beat uint64) (hasResigned bool) {
	f.seat.leads.Store(true)
	defer f.seat.leads.Store(false)
	latest := f.latest.Load()
	ctx, stop := context.WithCancel(ctx)
	w := &coordinatorWorld{Fleet: f, ctx: ctx, control: rerouting.Control{World: f.world, Loop: f.loop}, permit: backend.Permit{Clock: f.world.Clock}}
	w.control.EvictionPolicy = f.host.EvictionPolicy
	work := pace.Group{World: f.world}
	work.Go(func() { f.beat(ctx, beat) })
	defer func() {
		stop()
		work.Wait()
	}()
	set := coordination.CoordinatorSettings{Pace: f.world, Name: f.name(), Host: f.host.AddressToward(ctx, latest.List()), Refuge: f.refuge, Hashing: f.hashing, Last: latest.Plan,
		Permit: fleetPermit, Margin: fleetMargin, Retry: fleetMargin, Rival: f.reportRival()}
	set.Slack = func() time.Duration {
		now := f.world.Clock()
		f.noteStall(now) // Run may wake up later than the caller
		return f.stalls.PresentSlack(now)
	}
	isOpen := false
	set.HasBound = f.hasBound
	set.Prepare = func(p *state.Plan) { isOpen = w.open(p) }
	c := coordination.TakeRole(ctx, set, w, f.incarnation)
	if isOpen {
		defer w.control.Close()
	}
	if c == nil || !isOpen {
		return false
	}
	work.Go(func() {
		defer stop()
		c.Run()
	})
	f.coordinator.Store(c)
	defer f.coordinator.Store(nil)
	f.leading.Store(&w.control)
	defer f.leading.Store(nil)
	defer f.ended.Store(nil)
	if c.Plan().Reset != 0 { // a move may have been under way when the servers were lost
		f.board.ForgetFailure()
	}
	f.startSteward(ctx, &work, c)
	controller := topology.New(f.settings(ctx, c, &w.control), c)
	f.setController(controller)
	f.log.Info("this proxy decides which servers are in use", "pool", f.pool, "term", c.Term())
	orders := f.newOrderRunner(controller, c.Term())
	work.Go(func() { orders.run(ctx) })
	work.Go(func() { f.followFiles(ctx, controller) })
	var resigns atomic.Bool
	work.Go(func() {
		resigns.Store(f.awaitCutOff(ctx))
		stop()
	})
	controller.Run(ctx)
	f.setController(nil)
	f.log.Info("this proxy no longer decides which servers are in use", "pool", f.pool, "term", c.Term())
	return resigns.Load()
}

// open prepares the coordinator's connections for the first plan of its term. It returns false if the role ends first. Nodes with replicas
// are dialled at once, so that a failover knows which servers are silent when the coordinator may begin.
func (w *coordinatorWorld) open(p *state.Plan) bool {
	if !w.control.Open(w.ctx, w.controlOptions(p)) {
		return false
	}
	isCalm := w.stalls.Slack(w.world.Clock()) == 0
	for slot, s := range p.Servers {
		if s.Replication == nil {
			continue
		}
		w.control.Dial(w.ctx, slot, s.Servers())
		if isCalm && w.hasMissed(s.Address, overdueRounds) { // any other one may only stall, and would be replaced without a vote
			w.control.Ping(w.ctx, slot)
		}
	}
	return true
}

// controlOptions returns the options for the coordinator's connections to the servers, by server slot.
func (w *coordinatorWorld) controlOptions(p *state.Plan) []*backend.Options {
	options, list := rerouting.ControlOptions(w.options), p.List()
	for slot, opt := range options {
		opt.Name, opt.Address, opt.NoAddress = "", "", "is not in the list"
		if slot < len(list) {
			opt.Name, opt.Address = list[slot].Name, list[slot].Address
		}
		opt.ClientName, opt.Permit = peers.Name(peers.ControlName(p.Term)), &w.permit
		opt.Request = min(opt.Request, fleetPermit) // a server that hangs must not delay changes to the other servers
	}
	return options
}

// settings returns the settings of the controller.
func (f *Fleet) settings(ctx context.Context, c *coordination.Coordinator, control *rerouting.Control) topology.Settings {
	return topology.Settings{
		Pool: f.pool, Servers: c.List(), Hashing: c.Resumed().Layout.Hashing, Owner: state.Layout.Owner, Refuge: f.refuge,
		Moves:       f.coordinatorMoves(ctx),
		MaxOut:      f.cfg.MaxDownInFleet,
		Incarnation: peers.ControlName(c.Term()), Interval: time.Duration(f.cfg.Health.Interval),
		Flush: f.cfg.OnNodeReturn == "flush",
		Fleet: &topology.FleetSettings{
			Coordinator: c,
			Busy:        func() bool { return f.vigil.Busy(f.world.Clock()) },
			File:        rerouting.ListOf(f.file()),
			Silent:      f.isSilent, Dissenter: f.host.Dissenter(),
			LongSilent:   func(address string) bool { return f.hasMissed(address, lostRounds) },
			RoutesJudged: f.routes.isJudged.Load(),
		},
		Copies:         rerouting.CopiesOf(f.host),
		HeedsStops:     func() bool { return f.host.Config().HandOver },
		Misses:         func(_ int, address string) bool { return f.isSilent(address) },
		ModuleRefusals: func(slot int) int64 { return f.options[slot].Facts.ModuleRefusals() },
		EvictionPolicy: f.host.EvictionPolicy,
		Seed:           f.incarnation,
		Pin:            func(server int, runID string) { control.Pin(ctx, server, runID) },
		PinAt:          func(address, runID string) { control.PinAt(ctx, address, runID) },
		Log:            f.log, StatusChanged: c.Explain, Ended: func(reason string) { f.ended.Store(&reason) },
		Pace: f.world,
		Ask:  f.host.Ask, Routing: f.routes.routing, NeedsRewrite: f.needsRewrite, CheckNumbers: f.checkNumbers,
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

// HealthChanged implements rerouting.Rerouter.
func (f *Fleet) HealthChanged(_ context.Context, server int, down state.Condition) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if down.IsZero() {
		delete(f.down, server)
	} else {
		f.down[server] = down
	}
	notify(f.checked)
	if !f.isDurable() { // its commands wait, so no step waits for the next round
		f.countFindings()
		f.tellController()
		notify(f.planConns.inbox.arrived)
	}
}

// The plan has the run id of each server's process. processChanged is called when a new connection to a server has
// reached a process with another run id.
func (f *Fleet) processChanged(server int) {
	if p := f.applied.Load(); !f.isDurable() && p != nil && processIn(p, server) == "" {
		return // the report could arrive after the return, and would take the new process out
	}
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

// CallAll implements coordination.FleetWorld.
func (w *coordinatorWorld) CallAll(ctx context.Context, calls []remote.Call) {
	w.control.CallAll(ctx, calls)
}

// CallAt implements coordination.FleetWorld.
func (w *coordinatorWorld) CallAt(ctx context.Context, address string, args ...string) ([]byte, error) {
	return w.control.CallAt(ctx, address, args...)
}

// PipelineAt implements coordination.FleetWorld.
func (w *coordinatorWorld) PipelineAt(ctx context.Context, address string, calls []remote.Call) {
	w.control.PipelineAt(ctx, address, calls)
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
