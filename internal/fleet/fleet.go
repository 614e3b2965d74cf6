// Package fleet reroutes a pool together with other proxies.
package fleet

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"ringmain/internal/api"
	"ringmain/internal/backend"
	"ringmain/internal/config"
	"ringmain/internal/ioloop"
	"ringmain/internal/move"
	"ringmain/internal/pace"
	"ringmain/internal/state"
	"ringmain/internal/state/advice"
	"ringmain/internal/store"
	"ringmain/internal/topology"
	"ringmain/internal/topology/coordination"
	"ringmain/internal/topology/layout"
	"ringmain/internal/topology/rerouting"
	proxyservers "ringmain/proxy/servers"
	"ringmain/router"
)

// These times must be the same in all proxies of a fleet.
const (
	// fleetPermit is how long a proxy may use a plan. This time begins when the proxy asks the servers for the plan.
	fleetPermit = time.Second
	// The coordinator waits until the permits of other proxies have expired. It adds fleetMargin to this time, because the
	// clocks of two machines can differ in speed.
	fleetMargin = 100 * time.Millisecond
	// askInterval is how often a proxy asks the servers for the plan.
	askInterval = fleetPermit / 4
)

// Fleet is the part of a fleet that runs in this proxy. It reroutes a pool together with the other proxies. It reads the
// plan from the pool's servers, and follows it. If this proxy uses the store, it can also become the coordinator, and then
// changes the plan. ../topology/coordination/DESIGN.md explains how the proxies work together.
type Fleet struct {
	formats     formats
	host        rerouting.Pool
	world       pace.World
	log         *slog.Logger
	incarnation string
	process     context.Context // see LeaveAfter; may be nil
	loop        ioloop.Loop     // for the connections of the fleet itself
	snapshot    *router.Snapshot
	options     []*backend.Options // by server slot
	pool        string
	cfg         *config.Pool
	hashing     state.Hashing // in cfg
	refuge      int           // as in topology.Settings
	board       *move.Board
	moves       func(ctx func() context.Context, board *move.Board) *topology.Moves
	scope       router.Scope
	first       int                          // index of the pool's first server
	served      chan struct{}                // closed when the pool is in use for the first time
	listed      atomic.Pointer[state.Layout] // the one that event loops use
	latest      atomic.Pointer[latestPlan]   // see learnLatest; nil until the latest plan is known
	fetched     atomic.Pointer[string]       // a text from the store that the follower has not seen yet, see findList
	heard       hearings
	differ      atomic.Pointer[string]   // the result of Differs; nil until a plan is in use
	contacts    atomic.Pointer[contacts] // see Reach
	aliases     atomic.Pointer[aliases]  // see knownAliases
	// startWaits is nil, or coordination.UnseenWaits for the plan that findList has fetched.
	startWaits atomic.Pointer[advice.Message]
	// compared is the result of the method file when compareWithFile was last called.
	compared *config.Pool
	// mistaken has the nodes of a configuration that has turned out to lead to another pool, or is nil.
	mistaken []state.Listed
	// planless counts the rounds before the first plan.
	planless int
	// stalls measures for how long this process stands still.
	stalls pace.Delays
	// roundBegan is when the latest round of Run has begun, or 0.
	roundBegan atomic.Int64
	unattended unattended
	routes     routeGate
	polls      polls
	failures   failures
	vigilance  vigilance
	loss       loss

	follower  *coordination.Follower
	vigil     *coordination.Vigil
	permit    backend.Permit // the permit to use the plan at all
	lapse     lapse          // of permit
	permits   [state.MaxSlots]nodePermit
	planConns *planConns                 // asks the servers for the plan
	applied   atomic.Pointer[state.Plan] // the plan that event loops use
	since     time.Duration              // when event loops began to use the applied plan, or last waited for a permit
	usable    bool                       // the permit was valid when reviewPermit last checked it
	waiting   bool                       // it was not, but commands wait for the next one
	reviewed  time.Duration              // when that was; see excuseStall
	refusals  refusals
	refused   [state.MaxSlots]atomic.Pointer[api.Unusable] // see Unusable
	problem   atomic.Pointer[advice.Message]               // why this proxy does not serve the pool, nil if it does

	patterns  sharedPatterns
	passwords passwords

	membership
	files   files
	seat    seat
	standby standby
	census  census
	tag     ownTag

	admission admission

	needsRewrite func(address string) bool // for topology.Settings
}

// maxHold is the maximum time for which commands wait while their server is drained or returns to service, in a calm fleet.
const maxHold = 5 * time.Second

// New prepares the fleet of a pool. The fleet does nothing until its method Run is called. If this proxy only follows
// others, shared is nil. member is the result of NamingOf, and release the version of the program.
func New(set rerouting.Settings, shared store.Store, member coordination.Naming, release string) *Fleet {
	set.SealChannel = proxyservers.SealChannel
	name, pool := set.Name, set.Pool.Config()
	scope, _ := set.Snapshot.ScopeOf(name)
	first := int(set.Snapshot.AllPlaces(scope).First)
	file := rerouting.LayoutOf(pool)
	vigil := coordination.NewVigil(fleetPermit, pool.Refuge() == 0)
	f := &Fleet{
		host: set.Pool, world: set.World, log: set.Log, incarnation: set.Incarnation, loop: set.Loop, snapshot: set.Snapshot, options: set.Options[:state.MaxSlots],
		pool: name, cfg: pool, scope: scope, first: first, served: make(chan struct{}),
		heard:    hearings{},
		follower: coordination.NewFollower(file.Hashing, pool.Refuge(), fleetPermit), vigil: vigil, planConns: newPlanConns(set.World, set.Loop, set.Options[0], vigil),
		hashing: file.Hashing, refuge: pool.Refuge(), board: rerouting.NewBoard(set.Pool), moves: set.Moves,
		membership: membership{checked: make(chan struct{}, 1), down: map[int]state.Condition{}},
	}
	f.listed.Store(&file)
	f.routes.routing = set.Routing
	f.needsRewrite = set.NeedsRewrite
	f.planConns.unreachable, f.planConns.lookout = f.suspect, &f.vigilance.lookout
	f.planConns.holder.name, f.planConns.holder.database = holderName(f.incarnation, set.World.Clock()), f.refuge
	f.permit.Clock, f.files.free = set.World.Clock, make(chan struct{}, 1)
	f.files.free <- struct{}{}
	for i, opt := range f.options {
		f.permits[i].Clock = set.World.Clock
		opt.Permit = &f.permits[i].Permit
		opt.Changed = func() { f.processChanged(i) }
		opt.Waiting = f.noteWaiting
	}
	if shared != nil {
		f.openRegisters(shared)
		f.files.member, f.files.began = member, file
		f.formats.release = release
		f.seat.limit, f.admission.isAccepted = set.MaxMembers, set.AcceptsOtherLists
		f.seat.isStandby.Store(f.seat.isLimited())
		f.standby.wake, f.census.wanted = make(chan struct{}, 1), make(chan struct{}, 1)
		f.tag.tag.Process = coordination.ShortName(f.incarnation)
		f.tag.of(pool)
	}
	return f
}

// InUse implements rerouting.Rerouter.
func (f *Fleet) InUse() <-chan struct{} { return f.served }

// Run follows the plan until ctx ends.
func (f *Fleet) Run(ctx context.Context) error {
	defer f.planConns.close()
	work := pace.Group{World: f.world}
	if f.plans != nil {
		work.Go(func() { f.takePart(ctx) })
		work.Go(func() { f.takeCensuses(ctx) })
	}
	f.startDelegate(ctx, &work)
	tick := pace.Every(f.world, askInterval)
	for ctx.Err() == nil {
		now := f.world.Clock()
		f.noteStall(now)
		f.roundBegan.Store(int64(now))
		f.ask(ctx)
		f.apply(ctx)
		if f.plans != nil {
			f.noteAwaited(f.applied.Load())
			f.noteFindings()
			f.countMissed(f.world.Clock())
			f.standby.noteRound(f.awaited.Load())
		}
		f.pollUntil(ctx, tick.Next())
		tick.Wait(ctx, nil)
	}
	f.leaveRosters()
	work.Wait()
	return nil
}

// file returns the settings of the pool in the configuration in force. A reload can change the list of servers there.
func (f *Fleet) file() *config.Pool { return f.host.Config() }

// addresses returns the addresses of the servers in the configuration, and of those in the latest plan.
func (f *Fleet) addresses() map[string]bool {
	addresses := map[string]bool{}
	list := f.files.storedLayout().Servers
	if p := f.follower.Plan(); p != nil {
		list = p.List()
	}
	for _, s := range slices.Concat(rerouting.ListOf(f.file()), list) {
		if s.Name == "" {
			continue
		}
		for _, address := range s.Servers() {
			addresses[address] = true
		}
	}
	return addresses
}

// ask asks the servers for the plan.
func (f *Fleet) ask(ctx context.Context) {
	addresses, asked := f.addresses(), f.world.Clock()
	seen, reached := f.runRound(ctx, addresses, asked)
	isFirst := f.follower.Plan() == nil
	if isFirst {
		file := rerouting.ListOf(f.file())
		if slices.Equal(file, f.mistaken) { // even if the servers that have shown this fail
			return
		}
		var problem state.Condition
		seen, problem = f.follower.Screen(seen, file, f.files.storedLayout().Servers)
		if !problem.IsZero() {
			f.mistaken = file
			f.report("this proxy waits, because "+advice.Obstacle(advice.Subject{}, problem), advice.PoolSteps(advice.Subject{}, problem))
			return
		}
	}
	f.observe(ctx, seen)
	if p := f.follower.Plan(); isFirst && p != nil && p.HasRosters() { // only now does it know which to enter
		f.ask(ctx)
		return
	}
	if text := f.fetched.Swap(nil); text != nil {
		f.follower.Learn(*text)
	}
	now := f.world.Clock()
	f.noteLoss(now)
	switch {
	case f.follower.Plan() != nil: // reviewPermit reports
	case f.loss.lacksMajority.Load():
		f.reportLoss()
	case f.isDurable() && f.storeHasOtherServers():
		f.report("the plan in the topology.store lists other servers than the configuration, and none of them answers. Bring them back. "+
			"To use these servers instead, as after a restore, stop all members and empty the store. "+
			"If that is a quorum, leave it as it is, and give the pool another name", advice.NoSteps)
	}
	f.learnLatest()
	f.findSilentReplicas(now)
	f.countReached(now)
	f.noteContacts(reached, max(asked, now-askInterval))
	f.suspectSilentPrimaries()
}

// lastHeard returns when this proxy sent the latest request that any server of a node has answered, or 0.
func (f *Fleet) lastHeard(node state.Listed) (asked time.Duration) {
	for _, address := range node.Servers() {
		asked = max(asked, f.heard[address].answered)
	}
	return asked
}

// storeHasOtherServers reports whether only servers answer that the plan in the store does not list.
func (f *Fleet) storeHasOtherServers() bool {
	stored := f.files.storedLayout().WithKeys()
	answers := func(s state.Listed) bool { return f.lastHeard(s) > 0 }
	return len(stored) > 0 && !slices.ContainsFunc(stored, answers) && slices.ContainsFunc(rerouting.ListOf(f.file()), answers)
}

// suspect makes the health checks look at a server in use that takes no connections. A member without clients would otherwise need
// health.fall probes for its vote, and delay the failover. Any goroutine may call it.
func (f *Fleet) suspect(address string) {
	if p := f.applied.Load(); p != nil {
		if slot := slices.IndexFunc(p.Servers, func(s state.Planned) bool { return s.Address == address && s.Down == "" }); slot >= 0 {
			f.options[slot].Suspect(true)
			f.expectChange()
		}
	}
}

// latestPlan is a plan of the pool. At the time askedAt, no newer plan was in use.
type latestPlan struct {
	*state.Plan
	askedAt time.Duration
}

// learnLatest finds out the latest plan of the pool. If this proxy becomes the coordinator, but the store is empty or has an
// older plan, the proxy uses the latest plan instead. A quorum of the nodes must have answered, because then at least
// one of them knows each change of the list. If there is no plan yet, learnLatest makes one from the servers in the configuration.
func (f *Fleet) learnLatest() {
	p := f.follower.Plan()
	if p == nil {
		p = f.follower.Foreign()
	}
	durable := f.isDurable()
	if p == nil || !slices.ContainsFunc(p.List(), func(s state.Listed) bool { return s.Weight > 0 }) {
		p = state.FirstPlan(rerouting.ListOf(f.file()))
		durable = durable && len(f.files.storedLayout().WithKeys()) > 0 // otherwise, only a silent node may know of a plan
	}
	var asked []time.Duration // 0 for servers that have not answered
	for _, s := range p.List() {
		if s.Name != "" {
			asked = append(asked, f.lastHeard(s))
		}
	}
	slices.Sort(asked)
	if since := asked[len(asked)-coordination.Quorum(len(asked), durable)]; since > 0 { // a quorum has answered a request from then or later
		f.latest.Store(&latestPlan{p, since})
	}
}

// apply makes the event loops use the latest plan, and extends their permit.
func (f *Fleet) apply(ctx context.Context) {
	p := f.follower.Plan()
	switch other := f.follower.Foreign(); {
	case other == nil || f.permit.Valid():
	case other.Format > state.Format:
		f.report(fmt.Sprintf("this proxy does not serve the pool: it has format %d, and this release only knows format %d. Upgrade this proxy",
			other.Format, state.Format), advice.NoSteps)
	default:
		f.report("this proxy does not serve the pool: "+other.By+", the coordinator, has another on_node_down or refuge_database",
			advice.NoSteps)
	}
	if p == nil {
		f.explainWait()
		return
	}
	if f.awaitsRoutes(ctx, p) {
		return
	}
	if f.applied.Load() == nil {
		f.renewPermits() // commands may have waited for this plan, and need the permit at once
		f.awaitFirstPermits()
	}
	if p != f.applied.Load() {
		if err := f.use(ctx, p); err != nil { // possible if the coordinator runs another version of Ringmain, because that version may allow more servers
			f.revokePermits()
			steps := advice.NoSteps
			if errors.Is(err, layout.ErrNeedsRestart) {
				steps = advice.RestartProxies
			}
			f.report("this proxy cannot use the list of servers that "+p.By+" has decided: "+err.Error(), steps)
			return
		}
		f.trustReturns(f.applied.Swap(p), p)
		f.since = f.world.Clock()
		f.renewPermits() // the earlier permit may rest on an answer that no longer counts, so it must end before it is given back
		f.giveBack(ctx, p)
	}
	if f.file() != f.compared {
		f.compareWithFile(f.List())
	}
	f.renewPermits()
	f.excuseStall(f.world.Clock())
	f.keepVigil(ctx, p)
	f.reviewPermit(ctx, p)
	f.refuseUnusable(ctx, p)
	if f.usable && p.Change == nil {
		select {
		case <-f.served:
		default:
			close(f.served)
		}
	}
}

// report logs why the pool is not served, unless it has just logged the same problem. steps are those that problem asks for.
func (f *Fleet) report(problem string, steps advice.Steps) {
	if old := f.problem.Swap(new(advice.Say(problem, steps))); old == nil || old.Text != problem {
		f.log.Warn("pool is not served: "+problem, "pool", f.pool)
	}
}

// Sometimes, a server is in use according to the plan, but this proxy cannot use it. refuseUnusable makes commands for such
// servers fail at once.
func (f *Fleet) refuseUnusable(ctx context.Context, p *state.Plan) {
	var general state.Condition
	if !f.usable && !f.waiting && !coordination.NodesStandAlone(p, f.isDurable()) {
		general.Code = state.NoPermit
	}
	own, now := f.ownFindings(), f.world.Clock()
	defer f.publishRefusals(own)
	isLate := now-f.since > maxHold+4*f.slack(now)
	f.unattended.review(p, f.heard, isLate, f.world.Now())
	for _, i := range f.refusals.update(p, general, f.withUnconfirmed(f.withoutNewSilences(own, now), p), f.holdsTooLong(p, now) || isLate) {
		reason := advice.Clause(advice.Subject{Pool: f.pool}, f.refusals.reasons[i])
		f.host.OnLoops(ctx, func(s *proxyservers.Set) {
			if reason == "" {
				s.SetDown(f.first+i, "")
			} else {
				s.Refuse(f.first+i, reason)
			}
		})
	}
}

// use makes the event loops use a plan.
func (f *Fleet) use(ctx context.Context, p *state.Plan) error {
	if err := f.useList(ctx, p); err != nil {
		return err
	}
	f.refusals.begin(p)
	for i, s := range p.Servers {
		if s.Name != "" {
			f.publish(i, s, p)
		}
	}
	return nil
}

// publish updates the state of a server for operators, and logs a message if this state has changed.
func (f *Fleet) publish(i int, s state.Planned, p *state.Plan) {
	was := f.host.Status(i)
	now := state.Status{InUse: s.Down == "", Rerouted: s.Rerouted, Condition: s.Condition, Since: f.world.Now(), Holdings: s.Holdings}
	now.Replication = s.Replication
	if now.InUse {
		now.Condition = state.Condition{Code: state.InUse}
	}
	if slices.Contains(p.Vacated, i) {
		now = now.Vacated(s.Drained)
	}
	now.Reason = advice.Clause(advice.Subject{Pool: f.pool, Node: s.Name}, now.Condition)
	sameState := was.InUse == now.InUse && was.Rerouted == now.Rerouted
	if sameState && (now.InUse || was.Condition == now.Condition) {
		if was.Holdings != now.Holdings || was.Replication != now.Replication {
			was.Holdings = now.Holdings
			was.Replication = now.Replication
			f.host.SetStatus(i, was)
		}
		return
	}
	f.host.SetStatus(i, now)
	if sameState || f.decides() { // the coordinator's controller logs changes itself
		return
	}
	log := f.log.With("pool", f.pool, "node", s.Name, "epoch", p.Epoch)
	switch {
	case now.InUse:
		log.Info("server is in use")
	case now.Rerouted && now.Condition.Code == state.AboutToStop:
		log.Info("server is about to stop, so it is out")
	case now.Rerouted:
		log.Warn("server is out, its keys are rerouted", "reason", "it "+now.Reason)
	default:
		log.Warn("server is out, its keys are not rerouted", "reason", "it "+now.Reason)
	}
}

// Trouble implements rerouting.Rerouter.
func (f *Fleet) Trouble() advice.Message {
	if refusal := f.admission.refusal.Load(); refusal != nil {
		return *refusal
	}
	if obstacle := f.Obstacle(); !obstacle.IsZero() {
		return rerouting.WaitsBecause(f.pool, obstacle)
	}
	if waits := f.startWaits.Load(); waits != nil && waits.Text != "" {
		return *waits
	}
	if p := f.Plan(); p != nil && coordination.StartWaits(p).Text != "" {
		return coordination.StartWaits(p)
	}
	if problem := f.problem.Load(); problem != nil {
		return *problem
	}
	return rerouting.EndedBecause(f.ended.Load())
}

// View implements rerouting.Rerouter.
func (f *Fleet) View() *api.View {
	v := &api.View{Coordinator: f.coordinatorName(), Decides: f.decides(), PermitSeconds: f.permit.Left().Round(time.Millisecond).Seconds()}
	v.AwaitsReset, v.RefusesPlan = f.loss.awaitsReset.Load(), f.isRefused()
	v.Rival = f.rivalry.present()
	if p := f.applied.Load(); p != nil {
		v.Epoch, v.Stuck = p.Epoch, f.unattended.stuck.Load()
	}
	return v
}

// coordinatorName returns the name of the proxy that has made the plan in use, or else the one in the store.
func (f *Fleet) coordinatorName() string {
	if p := f.applied.Load(); p != nil {
		return p.By
	}
	if name := f.files.planner.Load(); name != nil {
		return *name
	}
	return "unknown"
}

// coordinatorHost returns the address of the coordinator's machine. If this address is not known, it returns the
// coordinator's name.
func (f *Fleet) coordinatorHost() string {
	if p := f.applied.Load(); p != nil && p.Host != "" {
		return p.Host
	}
	return f.coordinatorName()
}

// Reached implements rerouting.Rerouter.
func (f *Fleet) Reached(ctx context.Context, server int, address, runID string) {
	f.planConns.reached(ctx, address, runID)
	if c := f.leading.Load(); c != nil {
		c.OnServer(ctx, server, func(s *backend.Server) { s.ProcessChanged(address, runID, false) })
	}
}
