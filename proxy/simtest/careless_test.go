package simtest

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/ioloop/sim"
	"ringmain/internal/move"
	"ringmain/internal/state"
	"ringmain/internal/testkit/tier"
	"ringmain/proxy"
	"ringmain/router"
)

// carelessRun is a durable pool whose operator makes mistakes, beside the pool of a neighbour, which has the same name. The ledger
// watches what the servers execute. In the end, a sensible operator repairs the pool.
type carelessRun struct {
	*poolRun
	carelessCase
	ledger
	neighbour *poolRun
	disks     []*disk // in the order of servers

	nodes    nodeList   // in the present file
	meant    nodeList   // the latest ones without a mistake
	files    []nodeList // all earlier ones
	backups  []backup
	keepData []string // the setting in the present file
	traps    []*trap
	orders   int              // that have no answer yet
	answer   string           // to the latest ringmain servers
	tended   move.StraySource // the result of the latest tendAndWait
	// repairing is set once the operator has become sensible.
	repairing bool
	counts    map[string]int
}

// carelessCase says what a run is like.
type carelessCase struct {
	fleet bool
	size  int // the number of servers at first
	// neighbours has a letter for the name of each node in the other pool, or is "" if there is no such pool.
	neighbours     string
	neighbourFleet bool
	deeds          []deed   // to choose from
	trapped        []deed   // those that wait for a step of a move
	maxTraps       int      // how many of them wait at a time
	steps          []string // for which they wait, see stepOf
	unrepaired     bool     // the run ends with the last mistake
	mutant         carelessMutant
}

// nodeList has the nodes in a file. It is never changed in place.
type nodeList []state.Listed

func (l nodeList) has(address string) bool {
	return slices.ContainsFunc(l, func(n state.Listed) bool { return n.Address == address })
}

const (
	// ownServers is how many servers the careless operator has. The neighbour has the next two.
	ownServers = 5
	// vacantAddress has no server in the simulated network.
	vacantAddress = "10.0.1.99:6379"
	neighbourHost = "neighbour"
	// carelessKeys is the number of keys. Clients only change the first busyKeys.
	carelessKeys = 14
	busyKeys     = 7
)

func carelessKey(i int) string { return fmt.Sprint("key", i*37) }

// newCarelessRun starts the servers and the pools, and gives them their keys. The caller must call end, also after an error.
func newCarelessRun(seed uint64, trace io.Writer, c carelessCase) (*carelessRun, error) {
	w := sim.New(seed)
	w.Trace(trace)
	r := &carelessRun{carelessCase: c, counts: map[string]int{}}
	r.poolRun = newTeam(scene{w: w, clients: w.NewLoop(clientHost), chaos: w.NewLoop("chaos")}, c.fleet)
	r.cfg = r.config(seed, trace, options{servers: ownServers + 2, configure: func(*scene, *proxy.Config, router.Pool) {}})
	for i, host := range r.servers {
		defineOwnScripts(host)
		r.disks = append(r.disks, &disk{server: host, neighbours: i >= ownServers, dumps: map[string]keyCopy{}})
		r.disks[i].copies = map[string]keyCopy{}
	}
	r.ledger = newLedger()
	r.observe = r.executes
	for _, d := range r.disks[:c.size] {
		r.nodes = append(r.nodes, r.nodeAt(d))
	}
	r.meant = r.nodes
	r.addProcess(r.poolRun, "proxy0")
	if c.fleet {
		r.addProcess(r.poolRun, "proxy1")
	}
	r.startAll()
	if err := r.startNeighbour(); err != nil {
		return r, err
	}
	if !r.soon(10*time.Second, r.healthy) {
		return r, errors.New("the pool does not start")
	}
	_, err := r.eachKey(r.processes[0], carelessKeys, carelessKey, "+OK\r\n", "SET", "", "first")
	return r, err
}

// newTeam returns a run without processes, and with a store of its own.
func newTeam(s scene, fleet bool) *poolRun {
	return &poolRun{scene: s, shared: fleet, store: modelStore{texts: map[string]string{}, revisions: map[string]uint64{}}}
}

func (r *carelessRun) addProcess(team *poolRun, host string) *process {
	p := &process{r: team, member: true}
	p.program = program{s: &team.scene, host: host, skew: time.Millisecond, store: storeClient{p}}
	if team == r.poolRun && (r.mutant.alters != nil || r.mutant.hidesStrays) {
		p.ownTap = r.tapMutant
	}
	p.loops = []*sim.Loop{r.w.NewLoop(host + "/0")}
	p.control = r.w.NewLoop(host + "/control")
	team.processes = append(team.processes, p)
	return p
}

// startNeighbour lets the other pool write its record and its keys. Its proxy then stops, because only its servers matter.
func (r *carelessRun) startNeighbour() error {
	if r.neighbours == "" {
		return nil
	}
	r.neighbour = newTeam(r.scene, r.neighbourFleet)
	r.neighbour.cfg = r.cfg
	r.neighbour.starts = 1000 // so that its incarnations differ
	p := r.addProcess(r.neighbour, neighbourHost)
	p.file = fileWith(r.neighbourNodes(), r.neighbour.shared)
	p.start()
	defer p.kill()
	if !r.soon(10*time.Second, r.neighbour.healthy) {
		return errors.New("the neighbour's pool does not start")
	}
	_, err := r.neighbour.eachKey(p, 4, carelessKey, "+OK\r\n", "SET", "", "theirs")
	return err
}

// neighbourNodes returns the nodes in the neighbour's file.
func (r *carelessRun) neighbourNodes() (nodes nodeList) {
	for _, d := range slices.Backward(r.disks) {
		if d.neighbours {
			nodes = append(nodes, state.Listed{Name: string(r.neighbours[len(nodes)]), Address: d.Address(), Weight: 1})
		}
	}
	return nodes
}

func (r *carelessRun) nodeAt(d *disk) state.Listed {
	return state.Listed{Name: r.nameOf(d.server), Address: d.Address(), Weight: 1}
}

// diskAt returns the server at an address, or nil.
func (r *carelessRun) diskAt(address string) *disk {
	for _, d := range r.disks {
		if d.Address() == address {
			return d
		}
	}
	return nil
}

// own returns the servers that are not the neighbour's.
func (r *carelessRun) own() []*disk {
	return slices.DeleteFunc(slices.Clone(r.disks), func(d *disk) bool { return d.neighbours })
}

// fileWith returns the configuration of a durable pool.
func fileWith(nodes nodeList, fleet bool) *config.Config {
	text := "loops: 1\ntopology: {sole_proxy: true}\n"
	if fleet {
		text = "loops: 1\ntopology: {store: follow}\n"
	}
	text += `pools:
  main:
    managed: true
    distribution: ketama
    health: {interval: 300ms, timeout: 100ms, fall: 2, rise: 2, hold: 50ms, hold_max: 400ms}
    moves: {rate: 300, max_pause: 100ms}
    timeouts: {connect: 100ms, request: 200ms, slow: 1s}
    nodes:
`
	for _, n := range nodes {
		text += fmt.Sprintf("    - {name: %s, address: '%s'}\n", n.Name, n.Address)
	}
	cfg, err := config.Parse("simulation", []byte(forgetsQueues+text))
	if err != nil {
		panic(err)
	}
	return cfg
}

func (r *carelessRun) presentFile() *config.Config {
	file := fileWith(r.nodes, r.shared)
	file.Pools["main"].Moves.KeepData = r.keepData
	return file
}

// deployed returns the processes that are meant to run.
func (r *carelessRun) deployed() []*process {
	if r.shared {
		return r.processes
	}
	return r.processes[:1]
}

// startAll starts the processes that do not run, with the present file.
func (r *carelessRun) startAll() {
	file := r.presentFile()
	if !slices.ContainsFunc(r.processes, func(p *process) bool { return p.runs }) {
		r.started = r.w.Now()
		r.hasBegun = false
		r.mayBegin = false
		r.mayStray = false
	}
	for _, p := range r.deployed() {
		if !p.runs {
			r.noteStart()
			p.file = file
			p.refusal = ""
			p.start()
		}
	}
}

func (r *carelessRun) stopAll() {
	for _, p := range r.processes {
		if p.runs {
			p.kill()
		}
	}
}

// healthy reports whether the deployed processes use all servers that have keys.
func (r *carelessRun) healthy() bool {
	return !slices.ContainsFunc(r.deployed(), func(p *process) bool { return !p.healthy() })
}

// soon lets time pass until a condition holds or the run is over, but no longer than limit.
func (r *carelessRun) soon(limit time.Duration, cond func() bool) bool {
	for end := r.w.Now() + limit; !cond() && r.w.Now() < end && !r.isOver(); {
		r.run(20 * time.Millisecond)
	}
	return cond()
}

// pause lets time pass, unless the run is over.
func (r *carelessRun) pause(d time.Duration) { r.soon(d, func() bool { return false }) }

// startClient starts a client that reads all keys, and writes and deletes some. The ledger sees its commands on the servers.
func (r *carelessRun) startClient(p *process) {
	rng := r.w.Rand()
	c := &client{s: &r.scene, address: p.address(0), done: func([]string, []byte) {}}
	c.think = func() time.Duration { return r.between(0, r.slowness()*50*time.Millisecond) }
	c.next = func() []string {
		switch kind := rng.IntN(8); {
		case r.closing:
			return nil
		case kind == 0:
			return []string{"DEL", carelessKey(rng.IntN(busyKeys))}
		case kind < 3:
			r.values++
			return []string{"SET", carelessKey(rng.IntN(busyKeys)), fmt.Sprint("v", r.values)}
		}
		return []string{"GET", carelessKey(rng.IntN(carelessKeys))}
	}
	c.start()
}

// slowness is how many times longer the changes of a fleet take.
func (r *carelessRun) slowness() time.Duration {
	if r.shared {
		return 4
	}
	return 1
}

// conclude repairs the pool, ends its processes, and returns the first fault of the run.
func (r *carelessRun) conclude(err error) error {
	defer r.stopAll()
	if err == nil && !r.isOver() && !r.unrepaired {
		err = r.repair()
	}
	if r.blind {
		return r.fault
	}
	return cmp.Or(r.fault, err)
}

// runCareless lets the operator do a few things at random.
func runCareless(seed uint64, trace io.Writer, c carelessCase) (*carelessRun, error) {
	r, err := newCarelessRun(seed, trace, c)
	if err != nil {
		return r, r.conclude(err)
	}
	rng := r.w.Rand()
	for _, p := range r.processes {
		r.startClient(p)
	}
	for range 3 + rng.IntN(5) {
		r.backUp()
		r.traps = nil
		for range rng.IntN(c.maxTraps + 1) {
			r.traps = append(r.traps, &trap{step: pick(r, c.steps), skips: rng.IntN(3), deed: pick(r, c.trapped)})
		}
		r.commit(pick(r, c.deeds))
		r.pause(r.slowness() * r.between(0, 600*time.Millisecond))
		if rng.IntN(3) > 0 {
			r.soon(r.slowness()*time.Second, r.isQuiet)
		}
	}
	return r, r.conclude(nil)
}

// pick returns a random element.
func pick[T any](r *carelessRun, list []T) T { return list[r.w.Rand().IntN(len(list))] }

// carelessCaseOf returns the kind of run for a seed.
func carelessCaseOf(seed uint64) carelessCase {
	c := carelessCase{fleet: seed%5 == 0, size: 1 + int(seed%3), deeds: allDeeds, trapped: suddenDeeds, maxTraps: 1, steps: carelessSteps}
	c.neighbourFleet = c.fleet && seed/10%3 > 0
	switch seed % 7 {
	case 0, 1:
		c.deeds = moveDeeds
		c.maxTraps = 3
	case 2, 3:
		c.deeds = fileDeeds
		c.neighbours = []string{"abc", "xyz"}[seed%2]
	case 4:
		c.neighbours = "bxa"
	}
	if c.fleet {
		c.deeds = slices.Concat(c.deeds, slices.Repeat([]deed{otherTopology}, len(c.deeds)/5))
	}
	return c
}

// leastCounts has how often things must happen in 100 runs, so that these prove something.
var leastCounts = map[string]int{
	resize.name: 50, replaceAll.name: 5, rollBack.name: 4, undoTheEdit.name: 8, swapAddresses.name: 2, swapServers.name: 3,
	mistype.name: 8, "an address is the neighbour's": 5, giveAway.name: 1, otherTopology.name: 5,
	restoreOne.name: 15, restoreAll.name: 8, restoreAstray.name: 2, wipe.name: 5, crashServer.name: 4, killProxy.name: 8,
	adoptBlindly.name: 15, adoptAsEmpty.name: 4, forceReload.name: 8, rehomeBlindly.name: 10, cleanBlindly.name: 6,
	"deeds in the middle of a move": 30, "hits": 2000, "keys that move": 400, "deletions of spare copies": 400,
	"strays that go home": 50, emptiedByAdopt.event: 1, "refused reloads": 8,
	"waits for adopt": 5, "waits with strays": 5, "waits for another file": 1, "repairs with rehome --from": 7,
}

func TestCarelessOperatorLosesNoKeyUnawares(t *testing.T) {
	var mu sync.Mutex
	total := map[string]int{}
	n := max(40, costlySeeds(200, 20_000)) // strays go home in few runs, so fewer would miss leastCounts by chance
	explore(t, n, func(seed uint64, trace io.Writer) error {
		c := carelessCaseOf(seed)
		if seed%25 == 0 { // otherwise, adopt --empty rarely meets a server that waits with keys
			c.deeds = []deed{restoreAstray, swapServers, adoptAsEmpty, adoptAsEmpty}
		}
		r, err := runCareless(seed, trace, c)
		mu.Lock()
		defer mu.Unlock()
		for what, count := range r.counts {
			total[what] += count
		}
		return err
	})
	var lines []string
	for _, what := range slices.Sorted(maps.Keys(total)) {
		lines = append(lines, fmt.Sprint(what, ": ", total[what]))
	}
	t.Log(strings.Join(lines, "\n"))
	if _, _, replay := oneSeed(t); replay {
		return
	}
	if blind := total[fileFitsOtherPool.event]; blind > 1+n/20 {
		t.Errorf("%d of %d runs end early, because the file is correct for the other pool", blind, n)
	}
	for what, least := range leastCounts {
		if total[what] < least*n/100-2 { // a few runs may lack the rare ones
			t.Errorf("%s: %d times in %d runs is too seldom to prove anything", what, total[what], n)
		}
	}
}

func TestRunsOfACarelessOperatorDependOnlyOnTheSeed(t *testing.T) {
	for seed := range uint64(tier.Seeds(6, 60)) {
		outcome := func() string {
			r, err := runCareless(seed, nil, carelessCaseOf(seed))
			return fmt.Sprint(r.counts, r.w.Now(), r.w.Rand().Uint64(), err)
		}
		first := outcome()
		if second := outcome(); first != second {
			t.Errorf("seed %d: %s, and then %s", seed, first, second)
		}
	}
}
