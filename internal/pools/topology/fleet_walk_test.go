package topology

import (
	"fmt"
	"iter"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"ringmain/router"
)

// A fleetWalk is a walk with several proxies that share a plan. Each has a real Follower, and one of them at a time has
// the role of the coordinator, with a real Coordinator and Controller. Besides what happens in a walk, proxies sleep at
// any moment and go on later, the store fails, is lost or is restored from a backup, proxies compete for the role, and
// operators change the list of servers.
type fleetWalk struct {
	*walk
	relists  int // how often the list has changed
	changes  int // how often operators ask for a change, as in walkRates
	all      int // the number of servers, including those that are not in the list
	proxies  []*fleetProxy
	value    string // of the store
	revision uint64
	storeOff bool
	losses   int    // how often the store is lost or restored, as in walkRates
	backup   string // of the store

	backupRevision uint64
	roles          int // how often the role was taken

	goals *rand.Rand // if not nil, operators ask for whole lists instead of single changes
	goal  *Goal

	// records is nil if the pool has on_node_return: flush, see record_walk_test.go.
	records *recordWalk
}

const (
	fleetProxies = 3
	fleetServers = 5    // of which the first walkServers are in the list at first
	fleetPermit  = 1200 // steps
	fleetMargin  = 30
)

// fleetProxy is a Ringmain process. It implements FleetWorld.
type fleetProxy struct {
	w        *fleetWalk
	name     string
	asleep   bool
	cut      bool               // it does not reach the store
	deaf     bool               // it asks no server for the plan
	blind    [fleetServers]bool // it does not reach these servers
	answered [fleetServers]int  // when each server last said which plan it knows
	follower *Follower
	earlier  bool // it is of a release without records

	// What its event loop does: the plan that it uses, and until when it may.
	applied  uint64
	fleet    string
	until    int // end of the permit
	clock    int // read when an iteration of the loop began
	snapshot *router.Snapshot
	uses     []Use // by slot
	held     int   // a slot, or -1
	runID    [fleetServers]string
	moved    uint64 // see Plan

	conns        []*walkConn
	data         map[walkSlot]*walkConn
	polls        [fleetServers]*walkConn
	control      map[[2]int]*walkConn // by slot and database
	addresses    map[int]string       // of the coordinator's connections, by slot
	pendingKills [fleetServers][]*walkConn
	unsent       []*fleetMessage

	actUntil    int // the coordinator may send commands
	coordinator *Coordinator
	controller  *Controller
	wanted      bool                    // the process is to take the role
	resumed     func() (struct{}, bool) // lets the coordinator run until it calls yield
	halt        func()                  // ends the coordinator: yield returns false
	yield       func(struct{}) bool
}

// fleetMessage is a message that has not left its process yet.
type fleetMessage struct {
	conn    *walkConn
	message walkMessage
	allowed func() bool // checked before it leaves; nil: it may
	waits   bool        // the connection is not ready yet
	checked bool        // allowed has returned true
	dropped func()      // called if the message is not sent
}

func newFleetWalk(seed uint64, mutant string) *fleetWalk {
	w := &fleetWalk{walk: newWalk(seed, mutant)}
	for i := walkServers; i < fleetServers; i++ {
		w.servers = append(w.servers, &walkServer{name: fleetName(i), alive: true, runID: "r" + strconv.Itoa(w.id()), data: noData(), dump: noData()})
	}
	w.all = walkServers
	if seed%2 == 0 { // in the other walks, the list never changes
		w.all, w.changes = fleetServers, 200
	}
	if seed%3 == 0 {
		w.losses = 2
	}
	w.base = slotted(router.Distributions()[rand.New(rand.NewPCG(seed, 1)).IntN(4)])
	w.rng = rand.New(rand.NewPCG(seed, 2))
	for range fleetProxies {
		w.proxies = append(w.proxies, w.startProxy())
	}
	return w
}

// fleetName is the name of a model server, and its address.
func fleetName(server int) string { return string(rune('a' + (server+23)%26)) }

// firstList is the list of servers that every proxy has in its configuration.
func firstList() (list []Listed) {
	for i := range walkServers {
		list = append(list, Listed{Name: fleetName(i), Address: fleetName(i), Weight: 1})
	}
	return list
}

// slotted returns a snapshot with a pool whose servers can change.
func slotted(distribution string) *router.Snapshot {
	p := router.Pool{Name: "main", Distribution: distribution, Refuge: walkRefuge, Slots: MaxSlots + 1}
	for _, s := range firstList() {
		p.Servers = append(p.Servers, router.Server{Name: s.Name, Address: s.Address, Weight: s.Weight})
	}
	made, err := router.New(1, []router.Pool{p}, nil)
	if err != nil {
		panic(err)
	}
	return made
}

// serverAt returns the model server with an address, or -1.
func (w *fleetWalk) serverAt(address string) int {
	return slices.IndexFunc(w.servers, func(s *walkServer) bool { return s.name == address })
}

// owner is the function for Settings.Owner.
func (w *fleetWalk) owner(layout Layout) (func(key []byte) int, error) {
	l, err := w.base.List(0, Slots(layout.Servers))
	if err != nil {
		return nil, err
	}
	placed := w.base.WithListing(0, l)
	return func(key []byte) int { return int(placed.Home(0, key).Server) }, nil
}

func (w *fleetWalk) startProxy() *fleetProxy {
	w.epochs++
	permit := time.Duration(fleetPermit)
	if w.mutant == "no permit" {
		permit = 1 << 40
	}
	p := &fleetProxy{w: w, name: fmt.Sprint("p", w.epochs), follower: NewFollower(Hashing{}, walkRefuge, permit), snapshot: w.base,
		data: map[walkSlot]*walkConn{}, control: map[[2]int]*walkConn{}, addresses: map[int]string{}, held: -1}
	p.resumed, p.halt = iter.Pull(func(yield func(struct{}) bool) {
		p.yield = yield
		defer func() {
			if r := recover(); r != nil && r != (walkStop{}) {
				panic(r)
			}
		}()
		for {
			p.coordinate()
		}
	})
	return p
}

// log writes the Controller's log to the trace.
func (w *fleetWalk) log() *slog.Logger {
	return slog.New(slog.NewTextHandler(traceWriter(w.trace), &slog.HandlerOptions{Level: slog.LevelDebug}))
}

type traceWriter func(string, ...any)

func (t traceWriter) Write(b []byte) (int, error) {
	t("%s", b)
	return len(b), nil
}

// coordinate makes this proxy the coordinator if wanted is true. It returns when the role ends.
func (p *fleetProxy) coordinate() {
	p.pause()
	if !p.wanted {
		return
	}
	p.wanted = false
	last := p.lastPlan()
	if last == nil {
		return
	}
	if p.w.mutant == "new stores begin with epoch 0" {
		last = FirstPlan(last.List())
	}
	set := CoordinatorSettings{Last: last, Refuge: walkRefuge, Permit: fleetPermit, Margin: fleetMargin, Retry: 20}
	if p.coordinator = TakeRole(set, p, p.name); p.coordinator == nil {
		return
	}
	p.w.roles++
	p.w.trace("%s has the role %d", p.name, p.coordinator.Term())
	clear(p.addresses)
	for i, s := range p.coordinator.List() {
		p.addresses[i] = s.Address
	}
	term := p.coordinator.Term()
	settings := Settings{Pool: "main", Servers: p.coordinator.List(), Refuge: walkRefuge, MaxOut: func(n int) int { return (n - 1) / 2 }, Owner: p.w.owner, Incarnation: ControlName(term), Interval: 300, Log: p.w.log(),
		Flush: p.w.records == nil || p.earlier, Fleet: &FleetSettings{Resume: p.coordinator.Resume(), FirstEpoch: term << 20},
		StatusChanged: func(_ int, s Status) {
			if s.InUse && s.Reason == "is back" {
				p.w.returns++
			}
		}}
	if p.w.moves != nil {
		settings.Ask = p.w.ask
	}
	p.w.records.mutate(&settings, p.coordinator)
	p.controller = New(settings, p.coordinator)
	if p.w.mutant == "servers join and leave unannounced" {
		p.controller.lists = unannounced{p.coordinator}
	}
	p.controller.Run()
	p.controller = nil
	p.w.trace("%s has lost the role %d", p.name, term)
}

// lastPlan returns the latest plan that the proxy knows, or else one with the list in its configuration. It is nil if most
// servers have not answered lately.
func (p *fleetProxy) lastPlan() *Plan {
	last := p.follower.Plan()
	if last == nil {
		last = FirstPlan(firstList())
	}
	answered := 0
	for _, s := range last.List() {
		if s.Name == "" {
			continue
		}
		if at := p.answered[p.w.serverAt(s.Address)]; at > 0 && p.w.now-at < 2*fleetPermit {
			answered++
		}
	}
	if answered < majority(voters(last.Servers)) && p.w.losses > 0 {
		return nil
	}
	return last
}

func (p *fleetProxy) pause() {
	if !p.yield(struct{}{}) {
		panic(walkStop{})
	}
}

func (w *fleetWalk) run(steps int) {
	for w.now = 1; w.now <= steps && w.lie == ""; w.now++ {
		w.step()
	}
	for _, p := range w.proxies {
		p.halt()
	}
}

// dice is a random number that chooses one of several events. Its method `is` must be called for one event after the other.
type dice int

// is reports whether the next event is the chosen one. rate is the frequency of this event, compared to the others.
func (d *dice) is(rate int) bool {
	*d -= dice(rate)
	return *d < 0
}

// step lets one random event happen.
func (w *fleetWalk) step() {
	r := w.rng
	p := w.proxies[r.IntN(len(w.proxies))]
	s := w.servers[r.IntN(w.all)]
	d := dice(r.IntN(40_000)) // faults are rarer than in a walk, as changes take longer
	if w.progress(&d) || w.failServer(&d, s) || w.failFleet(&d, p) || p.asleep {
		return
	}
	if p.work(&d) || p.fail(&d) {
		return
	}
	switch {
	case d.is(600):
		w.checkHealth()
	case d.is(w.losses):
		w.loseStore()
	case d.is(10 * w.losses):
		w.backup, w.backupRevision = w.value, w.revision
	case d.is(w.changes / 10):
		w.calmDown()
	case d.is(w.changes):
		for _, p := range w.proxies {
			if p.controller != nil && len(p.controller.requests) == 0 {
				p.operate()
			}
		}
	}
}

// progress lets messages arrive or all proxies go on, if d chooses one of these events. Like the following functions, it
// reports whether this was the case.
func (w *fleetWalk) progress(d *dice) bool {
	switch {
	case d.is(10000):
		for range 4 {
			w.deliver()
		}
	case d.is(6000):
		w.each((*fleetProxy).answer)
	case d.is(6000):
		w.each(func(p *fleetProxy) { p.resumed() })
	case d.is(3000):
		w.each((*fleetProxy).check)
	case d.is(3000):
		w.each((*fleetProxy).write)
	default:
		return false
	}
	return true
}

// failServer lets a server fail or recover.
func (w *fleetWalk) failServer(d *dice, s *walkServer) bool {
	k := w.kind
	switch {
	case d.is(k.pauses):
		s.paused = s.alive && !s.paused
	case d.is(k.resumes):
		s.paused = false
	case d.is(k.dumps):
		s.dump = s.data.clone()
	case d.is(k.crashes):
		w.crash(s)
	case d.is(k.restarts):
		w.restart(s)
	case d.is(k.evicts):
		w.evict(s)
		if w.rng.IntN(2) == 0 {
			s.data.notice = ""
		}
	default:
		return false
	}
	return true
}

// failFleet lets the store fail, a proxy fall asleep or wake up, or all proxies recover.
func (w *fleetWalk) failFleet(d *dice, p *fleetProxy) bool {
	switch {
	case d.is(4):
		w.storeOff = !w.storeOff && w.rng.IntN(2) == 0
	case d.is(10):
		if p.asleep = !p.asleep; p.asleep {
			w.trace("%s sleeps", p.name)
		}
	case d.is(5):
		for _, p := range w.proxies {
			p.asleep, p.cut, p.deaf, p.blind = false, false, false, [fleetServers]bool{}
		}
	default:
		return false
	}
	return true
}

// work lets a proxy execute a client's command, ask a server for the plan, or use the plan.
func (p *fleetProxy) work(d *dice) bool {
	r := p.w.rng
	switch {
	case d.is(7000):
		p.client(walkKeys[r.IntN(len(walkKeys))], r.IntN(2) == 0)
	case d.is(1500):
		p.poll(p.asks(r))
	case d.is(1000):
		p.apply()
	default:
		return false
	}
	return true
}

// fail breaks connections of a proxy, kills it, or makes it want the role of the coordinator.
func (p *fleetProxy) fail(d *dice) bool {
	w := p.w
	switch {
	case d.is(w.kind.breaks):
		if len(p.conns) > 0 {
			p.close(p.conns[w.rng.IntN(len(p.conns))])
		}
	case d.is(4):
		p.cut = !p.cut
	case d.is(10):
		p.deaf = !p.deaf
	case d.is(4): // all replies are late, and no newer ones follow them
		for server := range w.all {
			p.poll(server)
		}
		p.asleep, p.deaf = true, true
		w.trace("%s asks for the plan, and sleeps", p.name)
	case d.is(8):
		p.toggleBlind(w.rng.IntN(w.all))
	case d.is(w.kind.kills):
		w.kill(p)
	case d.is(4):
		p.wanted = p.controller == nil
	default:
		return false
	}
	return true
}

// toggleBlind cuts a proxy off from a server, or lets it reach the server again.
func (p *fleetProxy) toggleBlind(server int) {
	if p.blind[server] = !p.blind[server]; !p.blind[server] {
		return
	}
	for _, c := range slices.Clone(p.conns) {
		if c.server == server {
			p.close(c)
		}
	}
}

// checkHealth tells each coordinator whether a random server is down. Sometimes, this is wrong.
func (w *fleetWalk) checkHealth() {
	for _, p := range w.proxies {
		if p.controller == nil {
			continue
		}
		slot := w.rng.IntN(len(p.addresses))
		at := w.serverAt(p.addresses[slot])
		if at < 0 {
			continue
		}
		down := ""
		if s := w.servers[at]; !s.alive || s.paused || w.rng.IntN(30) == 0 {
			down = "does not answer"
		}
		p.controller.HealthChanged(slot, down)
	}
}

// loseStore empties the store, or restores it from the backup.
func (w *fleetWalk) loseStore() {
	if w.rng.IntN(2) == 0 {
		w.trace("the store is lost")
		w.value, w.revision = "", 0
	} else {
		w.trace("the store is restored")
		w.value, w.revision = w.backup, w.backupRevision
	}
}

// calmDown ends all faults, since changes of the list need many steps without one.
func (w *fleetWalk) calmDown() {
	w.storeOff = false
	led := false
	for _, p := range w.proxies {
		p.asleep, p.cut, p.deaf, p.blind = false, false, false, [fleetServers]bool{}
		led = led || p.controller != nil
	}
	for _, s := range w.servers {
		s.paused = false
		w.restart(s)
	}
	w.proxies[0].wanted = !led
}

// asks returns a server that the proxy asks for the plan: one in its configuration or in the plan.
func (p *fleetProxy) asks(r *rand.Rand) int {
	if plan := p.follower.Plan(); p.w.changes > 0 && plan != nil && r.IntN(8) > 0 {
		if at := p.w.serverAt(plan.Servers[r.IntN(len(plan.Servers))].Address); at >= 0 {
			return at
		}
	}
	return r.IntN(walkServers)
}

// operate asks the controller for a random change of the list.
func (p *fleetProxy) operate() {
	p.controller.post(func(control *Controller) error {
		if p.w.goals != nil {
			p.pursue(control)
			return nil
		}
		if p.w.mutant == "changes do not wait for leftovers" {
			for i := range control.servers {
				control.servers[i].leftovers = false
			}
		}
		change := p.randomChange(control)
		if p.w.mutant == "refuges used before and after changes" {
			for i := range control.servers {
				control.servers[i].refugeUsed = false
			}
		}
		if p.w.moves != nil {
			_ = control.adopt(true) // refused if no server waits
			p.w.copyFor(change, control)
		}
		err := control.changeList(change, false)
		for tries := 0; p.w.moves != nil && err != nil && tries < 8; tries++ { // the old server will not come back
			err = control.changeList(change, false)
		}
		p.w.trace("%s: %+v: %v", p.name, change, err)
		if err == nil {
			p.w.relists++
		}
		return nil
	})
}

func (p *fleetProxy) randomChange(control *Controller) ListChange {
	r := p.w.rng
	listed := slices.DeleteFunc(control.list(), func(s Listed) bool { return s.Weight == 0 })
	var others []string
	for i := range fleetServers {
		if !slices.ContainsFunc(listed, func(s Listed) bool { return s.Address == fleetName(i) }) {
			others = append(others, fleetName(i))
		}
	}
	c := ListChange{Name: listed[r.IntN(len(listed))].Name, Weight: 1 + r.IntN(2)}
	switch x := r.IntN(7); {
	case x < 2 && len(others) > 0:
		c.Action, c.Address = AddServer, others[r.IntN(len(others))]
		c.Name = c.Address
	case (x < 3 || p.w.moves != nil) && len(others) > 0:
		c.Action, c.Address = MoveServer, others[r.IntN(len(others))]
	case x < 6 && len(listed) > 2:
		c.Action = RemoveServer
	default:
		c.Action = WeighServer
	}
	return c
}

// unannounced is a Coordinator that adds and removes servers without telling the proxies first.
type unannounced struct{ *Coordinator }

func (c unannounced) Announce(servers []Use, view router.View) error {
	if !sameOwners(c.plan.List(), listOf(planned(servers, view))) {
		return c.Coordinator.Announce(servers, view)
	}
	return nil
}

// Connect implements FleetWorld.
func (p *fleetProxy) Connect(server int, to Listed) {
	p.addresses[server] = to.Address
	for slot, c := range maps.Clone(p.control) {
		if slot[0] == server {
			p.close(c)
		}
	}
}

// each calls the function do with every process that is not asleep.
func (w *fleetWalk) each(do func(*fleetProxy)) {
	for _, p := range w.proxies {
		if !p.asleep {
			do(p)
		}
	}
}

// kill replaces a process with a new one. Commands of the old process may still arrive.
func (w *fleetWalk) kill(p *fleetProxy) {
	p.halt()
	for _, c := range p.conns {
		c.closed, c.replies = true, nil
	}
	for _, o := range w.open {
		o.done = o.done || slices.Contains(p.conns, o.conn)
	}
	w.proxies[slices.Index(w.proxies, p)] = w.startProxy()
}

// Now implements FleetWorld.
func (p *fleetProxy) Now() time.Time { return time.Unix(0, int64(p.w.now)) }

// Wait implements FleetWorld.
func (p *fleetProxy) Wait(until time.Time) bool {
	p.pause()
	for p.Now().Before(until) && p.w.rng.IntN(20) > 0 {
		p.pause()
	}
	return true
}

// MayActUntil implements FleetWorld.
func (p *fleetProxy) MayActUntil(t time.Time) { p.actUntil = int(t.UnixNano()) }

// Load implements FleetWorld.
func (p *fleetProxy) Load() (string, uint64, error) {
	p.pause()
	if p.w.storeOff || p.cut {
		return "", 0, fmt.Errorf("the store is unreachable")
	}
	value, revision := p.understands(p.w.value), p.w.revision
	if p.w.rng.IntN(3) == 0 {
		p.pause()
	}
	return value, revision, nil
}

// Swap implements FleetWorld.
func (p *fleetProxy) Swap(revision uint64, value string) (uint64, bool, error) {
	p.pause()
	if p.w.storeOff || p.cut {
		return 0, false, fmt.Errorf("the store is unreachable")
	}
	swapped := revision == p.w.revision
	if swapped {
		p.w.revision++
		p.w.value = value
		p.w.trace("%s stores %s", p.name, value)
	}
	next := p.w.revision
	p.pause()
	if p.w.rng.IntN(20) == 0 {
		return 0, false, fmt.Errorf("the reply was lost")
	}
	return next, swapped, nil
}

func (p *fleetProxy) dial(server int, refuge bool, name string) *walkConn {
	s := p.w.servers[server]
	if !s.alive || p.blind[server] {
		return nil
	}
	c := &walkConn{id: p.w.id(), server: server, refuge: refuge, name: name}
	s.conns = append(s.conns, c)
	p.conns = append(p.conns, c)
	owed := slices.Clone(p.pendingKills[server])
	c.queue = append(c.queue, walkMessage{what: "handshake", do: func(s *walkServer) any {
		for _, old := range owed {
			p.w.drop(old)
		}
		return s.runID
	}, then: func(v any) {
		c.runID = v.(string)
		p.pendingKills[server] = slices.DeleteFunc(p.pendingKills[server], func(c *walkConn) bool { return slices.Contains(owed, c) })
	}})
	return c
}

func (p *fleetProxy) close(c *walkConn) {
	if c.closed {
		return
	}
	c.closed, c.replies = true, nil
	p.conns = slices.DeleteFunc(p.conns, func(x *walkConn) bool { return x == c })
	for _, o := range p.w.open {
		o.done = o.done || o.conn == c
	}
	for slot, x := range p.data {
		if x == c {
			delete(p.data, slot)
		}
	}
	for slot, x := range p.control {
		if x == c {
			delete(p.control, slot)
		}
	}
	for i, x := range p.polls {
		if x == c {
			p.polls[i] = nil
		}
	}
	p.pendingKills[c.server] = append(p.pendingKills[c.server], c)
}

// answer delivers a reply to the process, or the end of a connection.
func (p *fleetProxy) answer() {
	var ready []*walkConn
	for _, c := range p.conns {
		if len(c.replies) > 0 || c.dead {
			ready = append(ready, c)
		}
	}
	if len(ready) == 0 {
		return
	}
	c := ready[p.w.rng.IntN(len(ready))]
	if len(c.replies) == 0 {
		p.close(c)
		return
	}
	f := c.replies[0]
	c.replies = c.replies[1:]
	f()
}

// send queues a message for the methods check and write.
func (p *fleetProxy) send(m *fleetMessage) { p.unsent = append(p.unsent, m) }

// check decides whether queued messages may still be sent. The process may fall asleep between check and write.
func (p *fleetProxy) check() {
	kept := p.unsent[:0]
	for _, m := range p.unsent {
		if m.waits && !m.conn.closed && !m.conn.dead && m.conn.runID == "" {
			kept = append(kept, m)
			continue
		}
		if m.waits = false; !m.conn.control && m.conn.runID != p.runID[m.conn.server] {
			p.close(m.conn)
		}
		if !m.checked && m.allowed != nil && !m.allowed() && p.w.mutant != "permits not checked last" {
			m.dropped()
			continue
		}
		m.checked = true
		kept = append(kept, m)
	}
	p.unsent = kept
}

func (p *fleetProxy) write() {
	kept := p.unsent[:0]
	for _, m := range p.unsent {
		switch {
		case !m.checked:
			kept = append(kept, m)
		case m.conn.closed || m.conn.dead:
			m.dropped()
		default:
			m.conn.queue = append(m.conn.queue, m.message)
		}
	}
	p.unsent = kept
}

// poll asks a server for its notice, which has the plan.
func (p *fleetProxy) poll(server int) {
	if p.deaf {
		return
	}
	c := p.polls[server]
	if c == nil {
		if p.earlier {
			p.polls[server] = p.dial(server, true, FollowerName)
		} else {
			p.polls[server] = p.dial(server, false, p.name)
		}
		return
	}
	if c.runID == "" || len(c.queue) > 0 {
		return
	}
	asked := p.w.now
	c.queue = append(c.queue, walkMessage{what: "GET " + NoticeKey, do: func(s *walkServer) any { return s.data.notice }, then: func(v any) {
		if p.w.mutant == "permits count from the reply" {
			asked = p.w.now
		}
		p.answered[server] = asked
		runID, notice := c.runID, p.understands(v.(string))
		if p.w.mutant == "notices count in any process" {
			runID, _, _ = strings.Cut(notice, " ")
		}
		p.follower.Observe(p.w.servers[server].name, time.Duration(asked), runID, notice)
		if plan := p.follower.plan; p.w.mutant == "one server is enough" && plan != nil {
			for _, s := range plan.Servers {
				p.follower.answers[s.Address] = answer{plan: plan, asked: max(p.follower.answers[s.Address].asked, time.Duration(asked))}
			}
		}
	}})
}

// apply makes the event loop use the latest plan, and extends the time for which it may do so.
func (p *fleetProxy) apply() {
	p.clock = p.w.now
	plan := p.follower.Plan()
	if plan == nil {
		return
	}
	if plan.Epoch != p.applied || plan.Fleet != p.fleet {
		p.use(plan)
	}
	p.until = int(p.follower.Until())
}

func (p *fleetProxy) use(plan *Plan) {
	p.applied, p.fleet = plan.Epoch, plan.Fleet
	if p.w.mutant == "prepared changes ignored" {
		unprepared := *plan
		unprepared.Change = nil
		plan = &unprepared
	}
	view, uses, held := plan.Apply(walkRefuge)
	l, err := p.w.base.List(0, Slots(plan.List()))
	if err != nil {
		panic(err)
	}
	p.snapshot = p.w.base.WithListing(0, l).WithView(0, view)
	if plan.Moves() && p.w.mutant != "keys used while they move" {
		next, view := plan.Next(Hashing{}, walkRefuge)
		if l, err = p.w.base.List(0, Slots(next.Servers)); err != nil {
			panic(err)
		}
		p.snapshot = p.snapshot.WithMoves(0, l, view)
	}
	p.uses, p.held = uses, held
	clear(p.runID[:])
	for _, u := range uses {
		if at := p.w.serverAt(u.Address); at >= 0 && u.Down == "" {
			p.runID[at] = u.RunID
		}
	}
	for slot, c := range p.data {
		if p.runID[slot.server] == "" {
			p.close(c)
		}
	}
	p.rename(plan.Moved)
	p.dropUnsent()
}

// rename gives new connections another name after keys have moved. Some of the idle ones are replaced.
func (p *fleetProxy) rename(moved uint64) {
	if moved == p.moved {
		return
	}
	p.moved = moved
	for slot, c := range p.data {
		idle := len(c.queue)+len(c.replies) == 0 && !slices.ContainsFunc(p.unsent, func(m *fleetMessage) bool { return m.conn == c })
		if idle && slot.server%2 == 0 {
			p.close(c)
		}
	}
}

// dropUnsent drops the commands that wait for a connection to a refuge that is no longer used.
func (p *fleetProxy) dropUnsent() {
	used := [fleetServers]bool{}
	p.snapshot.EachRefuge(func(place router.Place) {
		if at := p.w.serverAt(p.uses[place.Server].Address); at >= 0 {
			used[at] = true
		}
	})
	for _, m := range p.unsent {
		if m.waits && m.conn.refuge && !used[m.conn.server] {
			m.dropped()
		}
	}
	p.unsent = slices.DeleteFunc(p.unsent, func(m *fleetMessage) bool { return m.waits && m.conn.refuge && !used[m.conn.server] })
}

// permitted reports whether the proxy may still use its plan. It is called immediately before a command leaves the process.
func (p *fleetProxy) permitted() bool { return p.w.now < p.until }

// client executes a client's command, if its key is served now.
func (p *fleetProxy) client(key string, write bool) {
	place := p.snapshot.Pick(0, []byte(key))
	if int(place.Server) >= len(p.uses) || int(place.Server) == p.held || p.clock >= p.until {
		return // it is about to move, or waits
	}
	use := p.uses[place.Server]
	if use.Down != "" {
		return
	}
	c, ready := p.connTo(walkSlot{p.w.serverAt(use.Address), place.Rerouted, false})
	if c == nil {
		return
	}
	until := p.until
	permitted := func() bool { return p.w.now < until }
	if !ready {
		permitted = p.permitted
	}
	w := p.w
	o := &walkOp{key: key, write: write, start: w.now, conn: c}
	w.open = append(w.open, o)
	p.send(&fleetMessage{conn: c, waits: c.runID == "", allowed: permitted, dropped: func() { o.done, o.over = true, w.now }, message: p.recorded(o, place, w.message(o, place))})
}

// connTo returns a connection for clients' commands, or nil if there is none now. ready is false if its handshake has not
// ended.
func (p *fleetProxy) connTo(slot walkSlot) (c *walkConn, ready bool) {
	c = p.data[slot]
	ready = c != nil && c.runID != ""
	switch {
	case ready && c.runID != p.runID[slot.server]:
		p.close(c)
		return nil, false
	case !ready && !p.permitted():
		return nil, false
	case c == nil:
		moved := p.moved
		if p.w.mutant == "old connections stay open" {
			moved = 1 << 60
		}
		if c = p.dial(slot.server, slot.refuge, DataName(p.name, moved)); c == nil {
			return nil, false
		}
		p.data[slot] = c
	}
	return c, ready
}

// CallAt implements FleetWorld. A cache has no replicas.
func (p *fleetProxy) CallAt(address string, _ ...string) ([]byte, error) {
	panic("the coordinator of a cache calls " + address)
}

// Call implements FleetWorld.
func (p *fleetProxy) Call(server, database int, args ...string) ([]byte, error) {
	slot := [2]int{server, database}
	c := p.control[slot]
	if c == nil {
		term := uint64(0)
		if p.coordinator != nil {
			term = p.coordinator.Term()
		}
		at := p.w.serverAt(p.addresses[server])
		if at < 0 {
			return nil, fmt.Errorf("has no address")
		}
		if c = p.dial(at, database == walkRefuge, ControlName(term)); c == nil {
			return nil, fmt.Errorf("is unreachable")
		}
		c.control = true
		p.control[slot] = c
	}
	for p.w.records.isCalm() && c.runID == "" && !c.closed {
		p.pause()
	}
	var reply []byte
	done, failed := false, false
	lost := p.w.rng.IntN(150) == 0 && !p.w.records.isCalm()
	p.send(&fleetMessage{conn: c, dropped: func() { failed = true }, allowed: func() bool {
		return c.runID != "" && p.w.now < p.actUntil
	}, message: walkMessage{what: strings.Join(args, " "), do: func(s *walkServer) any { return p.w.execute(s, c, args) }, then: func(v any) {
		if lost {
			p.close(c)
			return
		}
		reply, done = []byte(v.(string)), true
	}}})
	for turns := 0; turns < 80 || p.w.records.isCalm(); turns++ {
		if done || failed || c.closed {
			break
		}
		p.pause()
	}
	if !done {
		p.close(c)
		return nil, fmt.Errorf("no reply")
	}
	return reply, nil
}

// execute is the model of a server that executes a command of a coordinator.
func (w *fleetWalk) execute(s *walkServer, c *walkConn, args []string) string {
	if reply := w.records.execute(s, args); reply != "" {
		return reply
	}
	switch {
	case args[0] == "EVAL" && args[1] == PutNotice:
		var run, fleet string
		var epoch, latest uint64
		if n, _ := fmt.Sscan(s.data.notice, &run, &fleet, &epoch); n == 3 && run == s.runID && fleet == args[4] {
			fmt.Sscan(args[5], &latest)
			if epoch > latest {
				return ":0\r\n"
			}
		}
		s.data.notice = strings.Join([]string{s.runID, args[4], args[5], args[6]}, " ")
		return ":1\r\n"
	case args[0] == "GET" && args[1] == NoticeKey:
		return string(walkBulk(s.data.notice))
	case args[0] == "UNLINK" && w.mutant == "leftovers not deleted":
		return ":1\r\n"
	case args[0] == "EVAL":
		s.data.notice = ""
		if w.mutant == "refuges not flushed" {
			return ":1\r\n"
		}
	case args[0] == "FLUSHALL" && w.mutant == "returning servers not emptied":
		return "+OK\r\n"
	}
	return s.execute(w.walk, c, args)
}
