package rerouting

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"ringmain/internal/api"
	"ringmain/internal/backend"
	"ringmain/internal/config"
	"ringmain/internal/move"
	"ringmain/internal/pace"
	"ringmain/internal/peers"
	"ringmain/internal/remote"
	"ringmain/internal/state"
	"ringmain/internal/state/advice"
	"ringmain/internal/topology"
	proxyservers "ringmain/proxy/servers"
	"ringmain/resp"
	"ringmain/router"
)

// Sole manages a pool that no other proxy uses. It executes the decisions of the pool's topology.Controller, for which it implements
// topology.World, topology.Lists and topology.Nodes.
type Sole struct {
	host       Pool
	log        *slog.Logger
	options    []*backend.Options
	waits      []Wait        // by server slot
	waiting    chan struct{} // gets a value when one of them begins
	lookout    Lookout
	controller *topology.Controller
	scope      router.Scope
	first      int // index of the pool's first server
	pool       string
	refuge     int  // as in topology.Settings
	isFirst    bool // the pool was not managed before the reload that made this rerouter
	hides      bool // its connections begin as peers.ReaderName, see topology.Settings.Show
	control    Control
	ctx        context.Context        // the context of the method Run
	served     chan struct{}          // closed when the first view is in use
	ended      atomic.Pointer[string] // the reason why rerouting has ended; nil if it has not

	declared state.Layout                 // only used by Declare, Announce and Serve, like the next two
	uses     []state.Use                  // of the latest call of Serve
	holds    bool                         // commands wait for the next call of Serve
	used     atomic.Pointer[state.Layout] // by the event loops
	board    *move.Board
	goal     pursuit
	// backups is that of the latest call of Declare.
	backups atomic.Pointer[state.BackupRecord]
	// awaitsOperator is set while a server stays out until Adopt.
	awaitsOperator atomic.Bool
	newcomers      atomic.Pointer[[]state.Listed]
}

// Handover is what a reload tells the rerouter that it starts. It is empty when the process starts.
type Handover struct {
	Previous *topology.Final // the last state of the pool's earlier rerouter, or nil
	Forced   bool            // see topology.Settings.Forced
}

// NewSole prepares the rerouter of a pool. The rerouter does nothing until its method Run is called.
func NewSole(s Settings, from Handover) *Sole {
	name, pool, previous := s.Name, s.Pool.Config(), from.Previous
	scope, _ := s.Snapshot.ScopeOf(name)
	r := &Sole{host: s.Pool, log: s.Log, options: s.Options[:len(s.Options)-1], pool: name, refuge: pool.Refuge(), isFirst: previous != nil && !previous.HasRerouted(),
		scope: scope, first: int(s.Snapshot.AllPlaces(scope).First), control: Control{World: s.World, Loop: s.Loop, EvictionPolicy: s.Pool.EvictionPolicy},
		board: NewBoard(s.Pool), served: make(chan struct{}), goal: pursuit{again: make(chan struct{}, 1)}}
	file := LayoutOf(pool)
	r.used.Store(&file)
	r.goal.file = file
	r.goal.due(from.Forced)
	r.waits, r.waiting = make([]Wait, len(r.options)), make(chan struct{}, 1)
	r.control.Lookout = &r.lookout
	for i, opt := range r.options {
		opt.Changed = func() { r.controller.ProcessChanged(i) }
		opt.Waiting = func() { r.noteWaiting(i) }
	}
	var show func(on bool)
	if r.hides = previous == nil; r.hides { // a pool that already serves goes on
		show = r.show
	}
	r.controller = topology.New(topology.Settings{
		Pool: name, Servers: file.Servers, Hashing: file.Hashing, Slots: len(r.options), Owner: state.Layout.Owner,
		Refuge: r.refuge, Flush: pool.OnNodeReturn == "flush", MaxOut: pool.MaxDownOf, Interval: time.Duration(pool.Health.Interval),
		Incarnation: peers.IncarnationIn(s.Options[0].ClientName), Previous: previous, Forced: from.Forced,
		Moves: s.Moves(func() context.Context { return r.ctx }, r.board), Pace: s.World, Log: s.Log,
		Copies:         CopiesOf(s.Pool),
		HeedsStops:     func() bool { return s.Pool.Config().HandOver },
		Misses:         func(slot int, address string) bool { return r.options[slot].Facts.IsMute(address) },
		ModuleRefusals: func(slot int) int64 { return r.options[slot].Facts.ModuleRefusals() },
		Seed:           s.Incarnation,
		Show:           show,
		Pin:            func(server int, runID string) { r.control.Pin(r.ctx, server, runID) },
		PinAt:          func(address, runID string) { r.control.PinAt(r.ctx, address, runID) },
		StatusChanged:  s.Pool.SetStatus,
		Ended:          func(reason string) { r.ended.Store(&reason) },
		Ask:            s.Pool.Ask,
		Routing:        s.Routing,
		EvictionPolicy: s.Pool.EvictionPolicy,
		NeedsRewrite:   s.NeedsRewrite,
		CheckNumbers:   s.CheckNumbers,
	}, r)
	return r
}

// show implements topology.Settings.Show.
func (r *Sole) show(on bool) {
	name := peers.ReaderName
	if on {
		name = r.options[0].ClientName
	}
	r.control.Relabel(r.ctx, name)
}

// Hides reports whether other proxies must not count this one, because it may have to wait for them. Once it is false, it stays so.
func (r *Sole) Hides() bool { return r.hides && !r.IsServed() }

// InUse implements Rerouter.
func (r *Sole) InUse() <-chan struct{} { return r.served }

// IsServed reports whether the first view is in use.
func (r *Sole) IsServed() bool {
	select {
	case <-r.served:
		return true
	default:
		return false
	}
}

// Run runs the controller until ctx ends.
func (r *Sole) Run(ctx context.Context) error {
	r.ctx = ctx
	work := pace.Group{World: r.control.World}
	if r.control.Open(ctx, ControlOptions(r.options)) {
		if r.hides {
			r.show(false)
		}
		work.Go(func() { r.pursue(ctx) })
		work.Go(func() { r.watchSilences(ctx) })
		r.controller.Run(ctx)
		work.Wait()
		r.control.Close()
	}
	r.goal.stop()
	return nil
}

// HealthChanged tells the controller why a server is down. If the server is up, down is zero. If the
// controller is waiting for a reply from a server that is down, SetDown ends this wait, so that the
// controller can react.
func (r *Sole) HealthChanged(ctx context.Context, server int, down state.Condition) {
	checked := r.Layout().Servers
	r.control.OnServer(ctx, server, func(s *backend.Server) {
		failedOver := server < len(checked) && checked[server].Replicas != "" && checked[server].Address != s.Address()
		if !failedOver { // otherwise, the health checks still look at the former primary
			s.SetDown(advice.Clause(advice.Subject{Pool: r.pool}, down))
		}
	})
	r.controller.HealthChanged(server, down)
}

// Reached implements Rerouter. It makes the controller's connection lead to the new process, too.
func (r *Sole) Reached(ctx context.Context, server int, address, runID string) {
	r.control.OnServer(ctx, server, func(s *backend.Server) { s.ProcessChanged(address, runID, false) })
}

// View implements Rerouter.
func (r *Sole) View() *api.View { return nil }

// Differs implements Rerouter.
func (r *Sole) Differs() string { return "" }

// Layout implements Rerouter.
func (r *Sole) Layout() state.Layout { return *r.used.Load() }

// Move implements Rerouter.
func (r *Sole) Move() *move.Status { return r.board.Status() }

// Steer implements Rerouter.
func (r *Sole) Steer(_ context.Context, o move.Order) error {
	r.board.Steer(o)
	return nil
}

// Slot implements Rerouter.
func (r *Sole) Slot(node string) int { return state.Find(r.Layout().Servers, node) }

// ChangeList implements Rerouter.
func (r *Sole) ChangeList(ctx context.Context, c state.ListChange) error {
	if c.Action == state.FailOver || c.Action == state.Rebuild {
		return r.namePool(r.controller.ChangeList(ctx, c))
	}
	return api.ServerChange{Action: c.Action, Name: c.Name, Address: c.Address, Weight: c.Weight}.EditInstead(r.pool)
}

// Trouble implements Rerouter.
func (r *Sole) Trouble() advice.Message {
	if obstacle := r.Obstacle(); !obstacle.IsZero() {
		return WaitsBecause(r.pool, obstacle)
	}
	return EndedBecause(r.ended.Load())
}

// Obstacle implements Rerouter.
func (r *Sole) Obstacle() state.Condition { return r.controller.Obstacle() }

// WaitsBecause says why a pool does not start, and what to do.
func WaitsBecause(pool string, obstacle state.Condition) advice.Message {
	about := advice.Subject{Pool: pool}
	return advice.Say(advice.PoolWaits(about, obstacle), advice.PoolSteps(about, obstacle))
}

// EndedBecause says why rerouting has ended, and what to do. It is zero if reason is nil.
func EndedBecause(reason *string) advice.Message {
	if reason == nil {
		return advice.Message{}
	}
	return advice.Say("rerouting has ended: "+*reason+"; correct this, then restart Ringmain", advice.RestartProxies)
}

// Drain implements Rerouter.
func (r *Sole) Drain(ctx context.Context, server int) error {
	return r.nameNode(server, r.controller.Drain(ctx, server))
}

// Undrain implements Rerouter.
func (r *Sole) Undrain(ctx context.Context, server int) error {
	return r.nameNode(server, r.controller.Undrain(ctx, server))
}

// Adopt implements Rerouter.
func (r *Sole) Adopt(ctx context.Context, empty bool) error {
	return r.namePool(r.controller.Adopt(ctx, empty))
}

// namePool adds the name of the pool to a Refusal of the controller.
func (r *Sole) namePool(err error) error {
	if refusal := (state.Refusal{}); errors.As(err, &refusal) {
		return api.Refused("pool %q: %s", r.pool, refusal.Reason)
	}
	return r.explainWithdrawal(err)
}

// explainWithdrawal turns topology.ErrWithdrawn into a refusal. Other errors stay as they are.
func (r *Sole) explainWithdrawal(err error) error {
	if errors.Is(err, topology.ErrWithdrawn) {
		return api.Refused("pool %q: %v", r.pool, err)
	}
	return err
}

// nameNode adds the names of the node and the pool to a Refusal of the controller.
func (r *Sole) nameNode(server int, err error) error {
	if refusal := (state.Refusal{}); errors.As(err, &refusal) {
		return api.Refused("node %q of pool %q %s", r.Layout().Servers[server].Name, r.pool, refusal.Reason)
	}
	return r.explainWithdrawal(err)
}

// Now implements topology.World.
func (r *Sole) Now() time.Time { return r.control.World.Now() }

// Call implements topology.World.
func (r *Sole) Call(ctx context.Context, server, database int, args ...string) ([]byte, error) {
	return r.control.Call(ctx, server, database, args...)
}

// CallAll implements topology.World.
func (r *Sole) CallAll(ctx context.Context, calls []remote.Call) { r.control.CallAll(ctx, calls) }

// TakeOut implements topology.World.
func (r *Sole) TakeOut(server int, reason string) {
	r.host.OnLoops(r.ctx, func(s *proxyservers.Set) { s.TakeOut(r.first+server, reason) })
}

// Hold implements topology.World.
func (r *Sole) Hold(server int, prepared router.View, vacated []state.Vacated) {
	var places []router.Place
	var slots []int
	for _, l := range vacated {
		slots = append(slots, l.Server)
		places = append(places, router.Place{Server: int32(r.first + l.Server), Database: prepared.Refuge, Rerouted: l.Refuge})
	}
	r.hold(r.ctx, slots, func(s *proxyservers.Set, settled func()) { s.Hold(r.scope, r.first+server, prepared, places, settled) })
}

// hold lets the transactions on these server slots finish, and then takes a step that makes commands wait until the next call of Serve.
// Then it lets all event loops read the messages of the servers. If ctx ends, it returns early.
func (r *Sole) hold(ctx context.Context, slots []int, step func(s *proxyservers.Set, settled func())) {
	grace := AwaitTransactions(ctx, r.host, r.first, slots)
	r.host.Await(ctx, func(s *proxyservers.Set, settled func()) {
		step(s, settled)
		s.EndGrace(grace)
	})
	if ctx.Err() != nil {
		return
	}
	r.holds = true
	numbers := r.numbersOf(r.uses)
	r.host.Await(ctx, func(s *proxyservers.Set, done func()) { s.Flush(numbers, done) })
}

// numbersOf returns the numbers of the servers that are in use.
func (r *Sole) numbersOf(uses []state.Use) (numbers []int32) {
	for slot, u := range uses {
		if u.Name != "" && u.Down == "" {
			numbers = append(numbers, int32(r.first+slot))
		}
	}
	return numbers
}

// awaited returns the servers whose commands must wait until all event loops use a plan: all if commands already wait, and
// otherwise those that come into use.
func (r *Sole) awaited(uses []state.Use) []int32 {
	numbers := r.numbersOf(uses)
	if r.holds {
		return numbers
	}
	before := r.numbersOf(r.uses)
	return slices.DeleteFunc(numbers, func(number int32) bool { return slices.Contains(before, number) })
}

// hurriedListenTime is how long a server has to confirm subscriptions, even if a failover waits.
const hurriedListenTime = 250 * time.Millisecond

// follow makes the event loops use a plan. grace may be nil. Once hurry has ended, subscribers are disconnected rather than waited for.
func (r *Sole) follow(hurry context.Context, plan *proxyservers.Plan, grace *proxyservers.Grace) {
	listening := make(chan struct{}, r.host.Count())
	r.host.OnLoops(r.ctx, func(s *proxyservers.Set) {
		s.Follow(r.scope, plan)
		s.EndGrace(grace)
		s.Listen(plan.Awaited, func() { listening <- struct{}{} })
	})
	if len(plan.Awaited) == 0 {
		return
	}
	world := r.control.World
	earliest := world.Clock() + hurriedListenTime
	for range r.host.Count() {
		if !world.Wait(r.ctx, earliest, listening) && !world.Wait(hurry, pace.Never, listening) {
			r.host.OnLoops(r.ctx, func(s *proxyservers.Set) { s.EndListen(plan.Awaited) })
			break
		}
	}
	r.host.OnLoops(r.ctx, func(s *proxyservers.Set) { s.Proceed(plan.Awaited) })
}

// Serve implements topology.World. If the context of Run has ended, Serve does nothing: TakeOut and Hold have possibly returned
// before all event loops stopped using the old places.
func (r *Sole) Serve(hurry context.Context, next router.View, uses []state.Use) {
	var grace *proxyservers.Grace
	if !r.holds {
		grace = AwaitTransactions(r.ctx, r.host, r.first, Disturbed(r.uses, uses, !SameServers(r.uses, uses)))
	}
	if r.ctx.Err() != nil {
		return
	}
	r.noteNewcomers(uses)
	plan, l := LoopPlan(r.first, uses, r.refuge, 1), r.declared
	plan.View, plan.Keeping.Stamp = next, l.Stamp()
	plan.Keeping.Layout = plan.Keeping.Stamp
	plan.Awaited = r.awaited(uses)
	r.uses = slices.Clone(uses)
	r.holds = false
	if _, err := r.host.Relist(l, func(listing *router.Listing, joined []int) {
		plan.List, plan.Joined = listing, joined
		r.follow(hurry, plan, grace)
	}); err != nil {
		panic("the controller has not checked a layout: " + err.Error())
	}
	r.forgetHealth(r.used.Swap(&l).Servers, l.Servers)
	r.awaitsOperator.Store(slices.ContainsFunc(uses, func(u state.Use) bool { return u.Condition.AwaitsAdoption() }))
	if !r.IsServed() {
		close(r.served)
	}
}

// forgetHealth withdraws the reports about former primaries. The health checks have begun anew for their slots.
func (r *Sole) forgetHealth(before, now []state.Listed) {
	for slot := range min(len(before), len(now)) {
		if before[slot].Address != now[slot].Address && now[slot].Has(before[slot].Address) {
			r.controller.HealthChanged(slot, state.Condition{})
		}
	}
}

// CallAt implements topology.Nodes.
func (r *Sole) CallAt(ctx context.Context, address string, args ...string) ([]byte, error) {
	return r.control.CallAt(ctx, address, args...)
}

// Spread implements topology.Nodes. The event loops have confirmed the plan already.
func (r *Sole) Spread(ctx context.Context, _ int, _ string) (time.Time, error) {
	return r.Now(), ctx.Err()
}

// Guard implements topology.Nodes. The event loops apply a plan to pending commands, too.
func (r *Sole) Guard(ctx context.Context, _ int) error { return ctx.Err() }

// FinishCommands implements topology.Nodes. It also lets all event loops read the server's last messages.
func (r *Sole) FinishCommands(ctx context.Context, server int) {
	r.host.Await(ctx, func(s *proxyservers.Set, settled func()) { s.Drain(r.first+server, settled) })
	if ctx.Err() == nil {
		r.host.Await(ctx, func(s *proxyservers.Set, done func()) { s.Flush([]int32{int32(r.first + server)}, done) })
	}
}

// Connect implements topology.Lists.
func (r *Sole) Connect(server int, to state.Listed) { r.control.Connect(r.ctx, server, to) }

// Declare implements topology.Lists.
func (r *Sole) Declare(d state.Declaration) {
	r.declared = d.Layout
	r.backups.Store(d.Backups)
}

// Announce implements topology.Lists. If any key moves, all commands for the pool wait.
func (r *Sole) Announce(ctx context.Context, _ []state.Use, view router.View) error {
	if l := r.Layout(); !l.Reaches(r.declared) || !slices.Equal(l.Vacated, r.declared.Vacated) {
		list, err := r.host.Listing(r.declared)
		if err != nil {
			panic("the controller has not checked a layout: " + err.Error())
		}
		r.hold(ctx, Disturbed(r.uses, r.uses, true), func(s *proxyservers.Set, settled func()) { s.HoldAll(r.scope, list, view, settled) })
	}
	return ctx.Err()
}

// CloseOlder implements topology.Lists. The event loops have drained all connections but those that they have lost.
func (r *Sole) CloseOlder(ctx context.Context, server int) error {
	lost := make(chan []backend.PendingKill, r.host.Count())
	r.host.OnLoops(r.ctx, func(s *proxyservers.Set) {
		n := s.Server(int32(r.first + server))
		lost <- slices.DeleteFunc(n.PendingKills(), func(k backend.PendingKill) bool { return k.RunID != n.RunID() })
	})
	for range len(lost) {
		for _, k := range <-lost {
			reply, err := r.Call(ctx, server, 0, "CLIENT", "KILL", "ID", strconv.FormatInt(k.ID, 10))
			if text, refused := resp.ErrorText(reply); refused {
				err = fmt.Errorf("CLIENT KILL: %s", text)
			}
			if err != nil {
				return err
			}
		}
	}
	return ctx.Err()
}

// TakeMissed implements topology.World.
func (r *Sole) TakeMissed(server int) state.Missed {
	return TakeMissed(r.ctx, r.host, r.first+server)
}

// ForgetMissed implements topology.World.
func (r *Sole) ForgetMissed(server int) {
	r.host.OnLoops(r.ctx, func(s *proxyservers.Set) { s.ForgetMissed(r.first + server) })
}

// TakeMissed takes what all event loops have recorded for the server with this number.
func TakeMissed(ctx context.Context, loops Loops, server int) state.Missed {
	parts := make(chan proxyservers.Missed, loops.Count())
	loops.OnLoops(ctx, func(s *proxyservers.Set) { parts <- s.TakeMissed(server) })
	whole := state.Missed{Incomplete: len(parts) < loops.Count()} // if ctx has ended, some loops take their keys later
	for range len(parts) {
		p := <-parts
		whole.Keys = append(whole.Keys, p.Keys...)
		whole.Incomplete, whole.Flushed = whole.Incomplete || p.Incomplete, whole.Flushed || p.Flushed
		whole.Undeclared, whole.Searched = whole.Undeclared || p.Undeclared, whole.Searched || p.Searched
	}
	return whole
}

// leaveTimeout limits how long a reload waits until the servers that leave a pool have deleted their markers.
const leaveTimeout = 3 * time.Second

// Leave deletes the markers on all servers that are not in the next version of the pool. If this version does not use the same
// refuges, Leave deletes all markers. If the pool is removed, next is nil. Servers for which stays returns true keep theirs.
func (r *Sole) Leave(ctx context.Context, next *config.Pool, stays func(node string) bool) {
	ctx, cancel := r.control.World.WithTimeout(ctx, leaveTimeout)
	defer cancel()
	_ = r.controller.Dismiss(ctx, ListOf(cmp.Or(next, &config.Pool{}))) // Leave reports the same errors
	err := r.controller.Leave(ctx, func(s state.Listed) bool {
		return next == nil || !next.IsManaged() || next.Refuge() != r.refuge ||
			!next.HasServer(config.Node{Name: s.Name, Address: s.Address}) && !stays(s.Name)
	})
	if err != nil {
		r.log.Warn("a server that leaves the pool may still have a marker: empty it before it joins again", "pool", r.pool, "cause", err)
	}
}

// Controller returns the controller of the pool.
func (r *Sole) Controller() *topology.Controller { return r.controller }

// IsFirst reports whether the pool was not managed before the reload that made r.
func (r *Sole) IsFirst() bool { return r.isFirst }
