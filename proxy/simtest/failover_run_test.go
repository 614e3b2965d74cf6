package simtest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/ioloop/sim"
	"ringmain/internal/state"
	"ringmain/internal/topology/rerouting"
	"ringmain/proxy"
	"ringmain/router"
)

// failoverRun is a durable pool whose nodes have replicas. Clients append to a few keys and read them, while everything fails.
type failoverRun struct {
	*poolRun
	failoverCase
	failoverAudit
	groups []*replicaGroup // all nodes that a file may list
	victim *replicaGroup   // the node that gets most commands and faults

	wires     []*wire
	dials     int // how many wires the processes have tried to open
	stalls    []stall
	snares    []*snare
	faults    int           // that are in progress
	busyUntil time.Duration // clients pause less until then
	onlyReads *process      // whose clients do not write, or nil
	counts    map[string]int

	storeBackups []modelStore
}

// failoverCase says what a run is like.
type failoverCase struct {
	proxies, members int // there is a fleet if members is not 0
	nodes, replicas  int
	reads            string
	onNodeDown       string // "" for wait
	minCopies        int
	request          time.Duration // timeouts.request, or 0 for the defaults of all timeouts and health checks
	moveRate         int           // moves.rate with the default timeouts, or 0 for its default
	savesUsers       bool          // somebody runs ACL SAVE before a server crashes
	handsOver        bool          // hand_over
	unequal          bool          // some servers have fewer databases, and can skip commands
	hasSlowDisks     bool          // servers have append-only files, and take time to load and to rewrite them
	// play has the faults of the run.
	play   func(*failoverRun) error
	mutant failoverMutant
}

// replicaGroup is a node.
type replicaGroup struct {
	name    string
	key     int // the index of the key that the node has whenever it is listed
	servers []*groupServer
	listed  []*groupServer // in the present file

	// marked is the latest record in a marker, and planned that in the store. Both can be nil.
	marked, planned *state.Replication
	swept           map[string]bool // the keys that a move has deleted here
	nodeExemptions
}

// groupServer is a server of a node.
type groupServer struct {
	*server
	group *replicaGroup
	down  bool
	// promoted is set if the latest REPLICAOF of this process was REPLICAOF NO ONE.
	promoted bool
	// ended has the run ids of its processes that have crashed.
	ended []string
	// controller is the number of the latest controller whose command this process has executed.
	controller int
	// wasReset is set if it has lost its statistics since its last full copy.
	wasReset bool
	// savedInMove is set if a move has ended since it has last saved its data.
	savedInMove bool
	disks
}

func newFailoverRun(seed uint64, trace io.Writer, c failoverCase) *failoverRun {
	return newFailoverRunWith(seed, trace, c, (*process).start)
}

// newFailoverRunWith starts the servers of a run, and calls start for each of its processes.
func newFailoverRunWith(seed uint64, trace io.Writer, c failoverCase, start func(*process)) *failoverRun {
	w := sim.New(seed)
	w.Trace(trace)
	r := &failoverRun{failoverCase: c, counts: map[string]int{}}
	r.failoverAudit = failoverAudit{byToken: map[string]*appended{}, lostData: map[string]bool{}, readsLast: c.reads == "primary"}
	r.keys = serverTags()
	r.writes = make([][]*appended, len(r.keys))
	r.poolRun = newTeam(scene{w: w, clients: w.NewLoop(clientHost), chaos: w.NewLoop("chaos")}, c.members > 0)
	r.cfg = r.config(seed, trace, options{servers: 1, configure: func(*scene, *proxy.Config, router.Pool) {}})
	for i := range c.nodes + 1 {
		g := &replicaGroup{name: groupName(i), key: i, swept: map[string]bool{}}
		g.held = map[string]bool{}
		for k := range c.replicas + 2 {
			g.servers = append(g.servers, r.startGroupServer(g, fmt.Sprintf("10.1.%d.%d:6379", i, k), seed<<8+uint64(16*i+k+1)))
		}
		if i < c.nodes {
			g.listed = g.servers[:c.replicas+1]
		}
		r.groups = append(r.groups, g)
	}
	r.victim = r.groups[w.Rand().IntN(c.nodes)]
	r.observe = r.executes
	r.store.stored = r.stores
	file := r.file()
	for i := range c.proxies {
		p := &process{r: r.poolRun, file: file, member: i >= c.proxies-c.members}
		p.program = program{s: &r.scene, host: fmt.Sprint("proxy", i), skew: time.Millisecond, store: storeClient{p}}
		p.loopTap = r.tapOf(p, false)
		p.ownTap = r.tapOf(p, true)
		p.loops = []*sim.Loop{w.NewLoop(p.host + "/0")}
		if !r.shared && w.Rand().IntN(2) == 0 {
			p.loops = append(p.loops, w.NewLoop(p.host+"/1"))
		}
		p.control = w.NewLoop(p.host + "/control")
		r.processes = append(r.processes, p)
		start(p)
	}
	return r
}

// groupName returns a to z, and then aa, ab and so on.
func groupName(i int) string {
	if i < 26 {
		return string(rune('a' + i))
	}
	return groupName(i/26-1) + groupName(i%26)
}

func (r *failoverRun) startGroupServer(g *replicaGroup, address string, seed uint64) *groupServer {
	s := &groupServer{server: r.startServer(address, seed), group: g}
	defineOwnScripts(s.server)
	s.OnFullSync = func() { r.getsFullCopy(s) }
	if r.unequal {
		s.Databases = []int{16, 4, oneOf(r, 16, 2), 4}[len(g.servers)]
	}
	if r.hasSlowDisks {
		r.useSlowDisk(s)
	}
	if r.w.Rand().IntN(3) == 0 {
		s.SyncDelay = r.between(0, 300*time.Millisecond)
		s.SyncLoad = r.between(0, 300*time.Millisecond)
	}
	return s
}

// file returns the configuration with the listed servers.
func (r *failoverRun) file() *config.Config {
	text := "loops: 2\ntopology: {sole_proxy: true}\n"
	if r.shared {
		text = "loops: 2\ntopology: {store: follow}\n"
	}
	text += fmt.Sprintf(`pools:
  main:
    managed: true
    distribution: ketama
    on_node_down: %s
    reads: %s
    min_copies: %d
    hand_over: %v
`, cmp.Or(r.onNodeDown, "wait"), r.reads, r.minCopies, r.handsOver)
	if r.request != 0 {
		text += fmt.Sprintf(`    health: {interval: 500ms, timeout: 100ms, fall: 2, rise: 2, hold: 50ms, hold_max: 400ms}
    moves: {rate: 300, max_pause: 100ms}
    timeouts: {connect: 100ms, request: %v, slow: 10s, wait: 5s}
`, r.request)
	} else if r.moveRate != 0 {
		text += fmt.Sprintf("    moves: {rate: %d}\n", r.moveRate)
	}
	text += "    nodes:\n"
	for _, g := range r.listedGroups() {
		var addresses []string
		for _, s := range g.listed {
			addresses = append(addresses, "'"+s.Address()+"'")
		}
		text += fmt.Sprintf("    - {name: %s, address: %s, replicas: [%s]}\n", g.name, addresses[0], strings.Join(addresses[1:], ", "))
	}
	cfg, err := config.Parse("simulation", []byte(text))
	if err != nil {
		panic(err)
	}
	return cfg
}

func (r *failoverRun) listedGroups() []*replicaGroup {
	return slices.DeleteFunc(slices.Clone(r.groups), func(g *replicaGroup) bool { return len(g.listed) == 0 })
}

// allServers returns the listed servers of all nodes.
func (r *failoverRun) allServers() (all []*groupServer) {
	for _, g := range r.groups {
		all = append(all, g.listed...)
	}
	return all
}

// serverAt returns the server at an address, or nil.
func (r *failoverRun) serverAt(address string) *groupServer {
	for _, g := range r.groups {
		for _, s := range g.servers {
			if s.Address() == address {
				return s
			}
		}
	}
	return nil
}

// process returns the server in which a process runs or has run last, or nil.
func (g *replicaGroup) process(runID string) *groupServer {
	if k := slices.IndexFunc(g.servers, func(s *groupServer) bool { return s.RunID() == runID }); k >= 0 {
		return g.servers[k]
	}
	return nil
}

// primary returns the server that is the primary by the latest record, or else the first.
func (g *replicaGroup) primary() *groupServer {
	for _, record := range g.records() {
		if s := g.process(record.Primary); s != nil {
			return s
		}
	}
	return g.servers[0]
}

// others returns the listed servers that are not the primary.
func (g *replicaGroup) others() []*groupServer {
	return slices.DeleteFunc(slices.Clone(g.listed), func(s *groupServer) bool { return s == g.primary() })
}

// records returns the latest records that are not nil.
func (g *replicaGroup) records() []*state.Replication {
	return slices.DeleteFunc([]*state.Replication{g.planned, g.marked}, func(r *state.Replication) bool { return r == nil })
}

// oneOf returns a random element.
func oneOf[T any](r *failoverRun, list ...T) T { return list[r.w.Rand().IntN(len(list))] }

// soon lets time pass until a condition holds or a check has failed, but no longer than limit.
func (r *failoverRun) soon(limit time.Duration, cond func() bool) bool {
	for end := r.w.Now() + limit; r.fault == nil && r.w.Now() < end && !cond(); {
		r.run(20 * time.Millisecond)
	}
	return cond()
}

func (r *failoverRun) pause(d time.Duration) { r.soon(d, func() bool { return false }) }

// hurry makes the clients busy for a while. Otherwise they mostly pause, which keeps a run cheap.
func (r *failoverRun) hurry(d time.Duration) { r.busyUntil = max(r.busyUntil, r.w.Now()+d) }

// startClient starts a client that appends and reads. Those with RESP3 use other connections to the servers than the rest.
func (r *failoverRun) startClient(p *process, loop int, resp3 bool) {
	rng := r.w.Rand()
	c := &client{s: &r.scene, address: p.address(loop)}
	if resp3 {
		c.greeting = []string{"HELLO", "3"}
	}
	c.think = func() time.Duration {
		if r.w.Now() < r.busyUntil {
			return r.between(0, 60*time.Millisecond)
		}
		return r.between(0, 500*time.Millisecond)
	}
	var done func(reply []byte)
	c.next = func() (args []string) {
		if r.closing {
			return nil
		}
		key := oneOf(r, r.victim.key, r.victim.key, rng.IntN(len(r.keys)))
		args, done = r.command(p, key, rng.IntN(2) == 0 && p != r.onlyReads)
		return args
	}
	c.done = func(_ []string, reply []byte) { done(reply) }
	c.start()
}

// serves reports whether a new client of each of these processes can soon read all keys, and write them unless copies are lacking.
func (r *failoverRun) serves(limit time.Duration, processes ...*process) bool {
	var clients []*client
	for _, p := range processes {
		c := &client{s: &r.scene, address: p.address(0)}
		var done func(reply []byte)
		step, pause := 0, time.Duration(0)
		c.think = func() time.Duration { return pause }
		c.next = func() (args []string) {
			for ; step <= len(r.keys); step++ {
				if key := (r.victim.key + step) % len(r.keys); !r.mayStayOut(p, r.keys[key]) {
					args, done = r.command(p, key, step == 0)
					return args
				}
			}
			return nil
		}
		c.done = func(_ []string, reply []byte) {
			done(reply)
			pause = 100 * time.Millisecond
			if len(reply) > 0 && (reply[0] != '-' || tooFewCopies.when(r.minCopies > 1) && strings.HasPrefix(string(reply), "-NOREPLICAS")) {
				step++
				pause = 0
			}
		}
		c.start()
		clients = append(clients, c)
	}
	return r.soon(limit, allEnded(clients))
}

// isWhole reports whether all processes use the nodes in the file, with all their replicas in sync.
func (r *failoverRun) isWhole() bool {
	for _, p := range r.processes {
		if !p.healthy() || p.reloading {
			return false
		}
		nodes := 0
		for slot, node := range p.rerouter.Layout().Servers {
			if node.Name == "" {
				continue
			}
			nodes++
			if !r.serverAt(node.Address).group.isWhole(node, p.statuses[slot].Replication) {
				return false
			}
		}
		if nodes != len(r.listedGroups()) {
			return false
		}
	}
	return true
}

func (g *replicaGroup) isWhole(node state.Listed, record *state.Replication) bool {
	if len(node.Servers()) != len(g.listed) || slices.ContainsFunc(g.listed, func(s *groupServer) bool { return !node.Has(s.Address()) }) {
		return false
	}
	return g.hasAllCopies(node, record)
}

// hasAllCopies reports whether all replicas of a node are in sync, both by its record, which may be nil, and in fact.
func (g *replicaGroup) hasAllCopies(node state.Listed, record *state.Replication) bool {
	if record == nil {
		return len(node.Servers()) == 1
	}
	follows := func(entry state.Replica) bool {
		s := g.process(entry.RunID)
		return entry.State == state.ReplicaInSync && !entry.Unconfirmed && s != nil && s.Linked() && s.Primary() == node.Address &&
			!s.HasSkipped()
	}
	lacks := slices.ContainsFunc(record.Replicas, func(entry state.Replica) bool { return !follows(entry) })
	return !lacks && record.Candidate == "" && g.process(record.Primary) != nil && len(record.Replicas) == len(node.Servers())-1
}

// order lets an operator ask the last process for a failover. done gets the answer, and may be nil.
func (r *failoverRun) order(g *replicaGroup, f state.Failover, done func(error)) {
	r.orderWithin(10*time.Second, g, f, done)
}

// orderWithin is order for an operator who waits for the answer no longer than limit.
func (r *failoverRun) orderWithin(limit time.Duration, g *replicaGroup, f state.Failover, done func(error)) {
	r.askFor(limit, state.ListChange{Action: state.FailOver, Name: g.name, Failover: f}, done)
}

// askFor is orderWithin for any change.
func (r *failoverRun) askFor(limit time.Duration, change state.ListChange, done func(error)) {
	p := r.processes[len(r.processes)-1]
	if !p.runs || p.rerouter == nil {
		return
	}
	p.pace.Go(func() {
		ctx, cancel := p.pace.WithTimeout(context.Background(), limit)
		defer cancel()
		err := p.rerouter.ChangeList(ctx, change)
		r.w.Logf("operator", "the answer to %+v is %v", change, err)
		if done != nil {
			done(err)
		}
	})
}

var (
	forceAdvice   = regexp.MustCompile(`ringmain failover main \w --to (\S+) --force`)
	rebuildAdvice = regexp.MustCompile(`ringmain rebuild main \w ([0-9.:]+)`)
)

// followAdvice plays an operator who runs the commands that ringmain servers names. Only a node that the manual leaves to an operator
// gets this help.
func (r *failoverRun) followAdvice() {
	p := r.processes[len(r.processes)-1]
	if p.rerouter == nil {
		return
	}
	for slot := range p.rerouter.Layout().Servers {
		status := p.statuses[slot]
		reasons := status.Reason
		if status.Replication != nil {
			for _, entry := range status.Replication.Replicas {
				reasons += " " + entry.Reason
			}
		}
		if slot == 0 && !forceAdvice.MatchString(plain(reasons)) { // after a loss of the store, the statuses can be from the former plan
			reasons += " " + p.rerouter.Trouble().Text
		}
		advice := forceAdvice.FindAllStringSubmatch(plain(reasons), -1)
		if advice == nil {
			r.rebuildAsAdvised(reasons)
			continue
		}
		to := r.serverAt(oneOf(r, advice...)[1])
		if g := to.group; g.mayWait != nil {
			r.counts["exempt: "+g.mayWait.event]++
			r.counts["forced failovers"]++
			g.forced = true
			r.forgive(g)
			r.order(g, state.Failover{To: to.Address(), Force: true}, nil)
		}
	}
}

// rebuildAsAdvised rebuilds the replicas that some reasons name. That gives up only the writes which the primary lacks.
func (r *failoverRun) rebuildAsAdvised(reasons string) {
	for _, advice := range rebuildAdvice.FindAllStringSubmatch(plain(reasons), -1) {
		if s := r.serverAt(advice[1]); s.group.mayWait != nil {
			r.counts["exempt: "+s.group.mayWait.event]++
			r.rebuild(s)
		}
	}
}

func (r *failoverRun) rebuild(s *groupServer) {
	r.counts["rebuilds"]++
	r.eachWrite(s.group, func(w *appended) {
		w.givenUp = w.givenUp || rebuiltReplica.when(w.forgiven && !w.isOn(s.group.primary()))
	})
	r.askFor(10*time.Second, state.ListChange{Action: state.Rebuild, Name: s.group.name, Address: s.Address()}, nil)
}

// replaceOutdatedFiles follows the advice of a fleet that has forgotten an edit, because its store and all members were lost together.
func (r *failoverRun) replaceOutdatedFiles() {
	p := r.processes[len(r.processes)-1] // a follower gives no such advice
	if !forgottenEdit.when(r.shared && r.forgotten) || p.rerouter == nil || !strings.Contains(plain(p.rerouter.Outlook(p.Config()).Text), "are outdated") {
		return
	}
	for _, g := range r.groups {
		g.listed = nil
	}
	for _, node := range p.rerouter.Layout().WithKeys() {
		for _, address := range node.Servers() {
			s := r.serverAt(address)
			s.group.listed = append(s.group.listed, s)
		}
	}
	r.reloadAll()
}

// recover waits until the faults have ended, and the pool is whole again.
func (r *failoverRun) recover() error {
	r.snares = nil
	r.soon(time.Minute, func() bool { return r.faults == 0 })
	for tries := 0; !r.soon(r.slowness()*1500*time.Millisecond, r.isWhole); tries++ {
		if r.fault != nil || r.isWholeButForLosses() {
			return nil
		}
		if tries == 20 {
			return fmt.Errorf("%w: the pool does not become whole: %s", errNoProgress, r.describe())
		}
		r.followAdvice()
		r.replaceOutdatedFiles()
		if tries == 10 {
			r.restartProxiesWithLaterPlans()
		}
		r.operate(func(ctx context.Context, to rerouting.Rerouter) error {
			to.TakeUp(ctx)
			return nil
		})
	}
	r.endExemptions()
	return nil
}

// slowness is how many times longer the changes of a fleet take.
func (r *failoverRun) slowness() time.Duration {
	if r.shared {
		return 4
	}
	return 1
}

func (r *failoverRun) describe() (text string) {
	for _, p := range r.processes {
		text += fmt.Sprintf("\n%s: serves %v %q", p.host, p.serves, p.refusal)
		if p.rerouter == nil {
			continue
		}
		text += fmt.Sprintf(" %q %q %+v", p.rerouter.Trouble().Text, p.rerouter.Outlook(p.Config()).Text, p.rerouter.Move())
		for slot, node := range p.rerouter.Layout().Servers {
			text += fmt.Sprintf("\n  %s %q %q %+v", node.Name, node.Servers(), p.statuses[slot].Reason, p.statuses[slot].Replication)
		}
	}
	return text
}

// runFailover starts the pool, plays the faults, and lets the pool recover.
func runFailover(seed uint64, trace io.Writer, c failoverCase) (*failoverRun, error) {
	r := newFailoverRun(seed, trace, c)
	defer func() {
		for _, p := range r.processes {
			p.kill()
		}
	}()
	if !r.soon(time.Minute, r.isWhole) {
		return r, cmp.Or(r.fault, errors.New("the pool does not start: "+r.describe()))
	}
	for _, p := range r.processes {
		r.startClient(p, 0, false)
		r.startClient(p, r.w.Rand().IntN(2), true)
	}
	r.hurry(100 * time.Millisecond)
	r.pause(100 * time.Millisecond)
	err := c.play(r)
	if err == nil {
		err = r.recover()
	}
	if err == nil && !r.serves(20*time.Second, r.processes...) {
		err = fmt.Errorf("%w: the pool is whole, but does not serve: %s", errNoProgress, r.describe())
	}
	r.counts["simulated seconds"] = int(r.w.Now() / time.Second)
	return r, cmp.Or(r.fault, err)
}
