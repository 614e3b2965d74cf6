package simtest

import (
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/ioloop/sim"
	"ringmain/internal/testkit/history"
	"ringmain/internal/testkit/tier"
	"ringmain/proxy"
	"ringmain/proxy/near"
	"ringmain/router"
)

// poolRun is a pool that reroutes, with one process or a fleet of them, and clients of all processes that use the same keys.
type poolRun struct {
	scene
	poolMutant
	cfg       *proxy.Config // the model for the processes
	shared    bool          // there is a fleet
	cached    bool          // the processes have near caches
	flushes   bool          // clients sometimes flush the pool
	starves   bool          // all processes and servers keep standing still, besides the other faults
	processes []*process
	store     modelStore
	history   *history.History
	closing   bool // clients end, and operators do nothing new

	databases string        // the setting of this name in the next file, or ""
	selects   int           // clients select each database up to this one, and use the same keys in all
	settings  func() string // the lines of the pool in a file, besides its nodes
	tap       tap           // for the connections of the rerouters, or nil
	directTap tap           // for those of package direct, or nil

	starts, values, sessions int
	stats                    poolStats
}

// poolStats counts the events of a run. Each process counts for itself.
type poolStats struct{ rerouted, lists, nearHits, reads, hits, gentle, reloads int }

// poolMutant has mistakes that the checks must find.
type poolMutant struct {
	ignoresPermits bool // event loops send commands without a permit
	skipsRecord    bool // proxies add no names to the record
}

// newPoolRun starts the servers and the processes. The pool begins with all servers but the last one. In a quarter of the runs, it
// forgets the keys that move.
func newPoolRun(seed uint64, trace io.Writer, shared bool, m poolMutant) *poolRun {
	return newPoolServers(seed, trace, shared, m).startCache(seed)
}

// waitSetting returns the end of a cache's timeouts, which decides whether its commands wait for a reroute.
func waitSetting(waits bool) string {
	if waits {
		return ""
	}
	return ", reroute: 0s"
}

// startCache is the rest of newPoolRun.
func (r *poolRun) startCache(seed uint64) *poolRun {
	r.settings = func() string {
		return "    on_node_down: reroute\n    distribution: ketama\n    timeouts: {connect: 100ms, request: 200ms, slow: 1s" + waitSetting(seed%3 != 0) + "}\n" +
			"    moves: {keys: " + []string{"forget", "keep", "keep", "keep"}[seed/2%4] + "}\n"
	}
	r.startProcesses(r.servers[:3])
	return r
}

// newPoolServers starts the servers of a run.
func newPoolServers(seed uint64, trace io.Writer, shared bool, m poolMutant) *poolRun {
	w := sim.New(seed)
	w.Trace(trace)
	r := &poolRun{scene: scene{w: w, clients: w.NewLoop(clientHost), chaos: w.NewLoop("chaos")}, poolMutant: m, shared: shared, cached: nearOn(seed),
		store: modelStore{texts: map[string]string{}, revisions: map[string]uint64{}}, history: history.New()}
	r.history.Forget(0, math.MaxInt64) // see cacheForgets; runs that know when keys may be lost replace the history
	r.cfg = r.config(seed, trace, options{servers: 4, configure: func(*scene, *proxy.Config, router.Pool) {}})
	for _, host := range r.servers {
		r.defineRecordScripts(host)
		defineOwnScripts(host)
	}
	return r
}

// startProcesses starts the processes with a file that has these servers.
func (r *poolRun) startProcesses(list []*server) {
	w, file, processes := r.w, r.file(list), 1
	if r.shared {
		processes = 3
	}
	for i := range processes {
		member := i > 0 || w.Rand().IntN(4) == 0
		r.newProcess(fmt.Sprint("proxy", i), file, member, 1+w.Rand().IntN(2)).start()
	}
}

// newProcess adds a process that does not run yet.
func (r *poolRun) newProcess(host string, file *config.Config, member bool, loops int) *process {
	p := &process{r: r, file: file, member: member}
	p.program = program{s: &r.scene, host: host, skew: 2 * time.Millisecond, ownTap: r.tap, store: storeClient{p}}
	for k := range loops {
		p.loops = append(p.loops, r.w.NewLoop(fmt.Sprint(host, "/", k)))
	}
	p.control = r.w.NewLoop(host + "/control")
	r.processes = append(r.processes, p)
	return p
}

// addFifthServer starts one more server than newPoolServers does.
func (r *poolRun) addFifthServer(seed uint64) {
	host := r.startServer("10.0.1.5:6379", seed<<8+4)
	r.defineRecordScripts(host)
	defineOwnScripts(host)
}

// file returns a configuration with these servers.
func (r *poolRun) file(list []*server) *config.Config {
	text := "loops: 2\ntopology: {sole_proxy: true}\n"
	if r.shared {
		text = "loops: 2\ntopology: {store: follow}\n"
	}
	if r.databases != "" {
		text += "databases: " + r.databases + "\n"
	}
	text += "pools:\n  main:\n    health: {interval: 300ms, timeout: 100ms, fall: 2, rise: 2, hold: 50ms, hold_max: 400ms}\n"
	text += r.settings()
	if r.cached {
		text += "    near_cache: {keys: ['*'], max_ttl: 1m}\n"
	}
	text += "    nodes:\n"
	for _, host := range list {
		text += fmt.Sprintf("    - {name: %s, address: '%s'}\n", r.nameOf(host), host.Address())
	}
	cfg, err := config.Parse("simulation", []byte(forgetsQueues+text))
	if err != nil {
		panic(err)
	}
	return cfg
}

func (r *poolRun) nameOf(host *server) string {
	return string(rune('a' + slices.Index(r.servers, host)))
}

// serverTags returns a hash tag for each of the four servers, whose keys this server has whenever it is in the list.
var serverTags = sync.OnceValue(func() []string {
	pool := router.Pool{Name: "main", Distribution: "ketama"}
	for _, name := range "abcd" {
		pool.Servers = append(pool.Servers, router.Server{Name: string(name), Weight: 1})
	}
	placed, tags := fleetSnapshot(pool), make([]string, len(pool.Servers))
	for i := 0; slices.Contains(tags, ""); i++ {
		tags[placed.Home(0, []byte(strconv.Itoa(i))).Server] = fmt.Sprint("{", i, "}")
	}
	return tags
})

// healthy reports whether all processes use all servers.
func (r *poolRun) healthy() bool {
	return !slices.ContainsFunc(r.processes, func(p *process) bool { return !p.healthy() })
}

// await lets time pass until a condition holds, for at most a minute.
func (r *poolRun) await(cond func() bool) bool {
	for end := r.w.Now() + time.Minute; !cond() && r.w.Now() < end; {
		r.run(50 * time.Millisecond)
	}
	return cond()
}

// startClient starts a client of a proxy. Half of its keys are used through this proxy alone, so their values must always be
// current. The other proxy changes the rest, which a GET may notice a little later if there is a near cache.
func (r *poolRun) startClient(p *process, loop int, writes bool) *client {
	return r.startClientIn(0, p, loop, writes)
}

// startClientIn is startClient for any database.
func (r *poolRun) startClientIn(database int, p *process, loop int, writes bool) *client {
	r.sessions++
	session, rng := r.sessions, r.w.Rand()
	c := &client{s: &r.scene, address: p.address(loop), think: func() time.Duration { return r.between(0, 80*time.Millisecond) }}
	if database != 0 {
		c.greeting = []string{"SELECT", strconv.Itoa(database)}
	}
	var call *history.Call
	c.next = func() []string {
		if r.closing {
			return nil
		}
		began, key, shared := r.w.Now(), serverTags()[rng.IntN(len(r.servers))], rng.IntN(2) == 0
		if !shared {
			key += p.host
		}
		args := []string{"GET", key}
		switch kind := rng.IntN(12); {
		case kind == 0 && writes:
			args[0] = "DEL"
		case kind < 4 && writes:
			r.values++
			args = []string{"SET", key, fmt.Sprint("v", r.values)}
		case kind == 4 && writes && r.flushes && rng.IntN(20) == 0:
			args = []string{"FLUSHALL"}
		case nearCacheLags.when(shared && r.cached):
			began -= near.MaxDelay
		}
		call = r.history.Send(began, session, inDatabase(database, args)...)
		return args
	}
	c.done = func(_ []string, reply []byte) {
		if reply == nil {
			call.Lost(r.w.Now())
		} else {
			call.Reply(r.w.Now(), history.Parse(reply))
		}
	}
	c.start()
	return c
}

// eachColdKey sends a command for each of some keys that no other client uses, until it gets a reply that is no error. It returns
// the keys whose reply is not the wanted one. The command has "" in place of the key.
func (r *poolRun) eachColdKey(p *process, want string, command ...string) (others []string, err error) {
	return r.eachKey(p, 12, func(i int) string { return fmt.Sprint(serverTags()[i%len(r.servers)], "cold", i) }, want, command...)
}

// eachKey is eachColdKey for this number of keys with these names.
func (r *poolRun) eachKey(p *process, keys int, name func(int) string, want string, command ...string) (others []string, err error) {
	i := 0
	c := &client{s: &r.scene, address: p.address(0), think: func() time.Duration { return time.Millisecond }}
	c.next = func() []string {
		if i == keys {
			return nil
		}
		return slices.Concat(command[:1], []string{name(i)}, command[2:])
	}
	c.done = func(args []string, reply []byte) {
		if err = fmt.Errorf("%s answers %q with %q", p.host, args, reply); len(reply) == 0 || reply[0] == '-' {
			return
		}
		if i, err = i+1, nil; string(reply) != want {
			others = append(others, args[1])
		}
	}
	c.start()
	if !r.await(func() bool { return c.ended }) && err == nil {
		err = fmt.Errorf("%s does not answer", p.host)
	}
	return others, err
}

// runPool runs clients while servers, processes and the store fail, and operators change the pool. In a gentle run, one server
// only hangs for a while, so no key may be lost unless a client has written it meanwhile.
func runPool(seed uint64, trace io.Writer, shared bool, m poolMutant) (*poolRun, error) {
	r := newPoolRun(seed, trace, shared, m)
	return r, r.play()
}

// play is runPool for a run that has been made.
func (r *poolRun) play() error {
	defer func() {
		for _, p := range r.processes {
			p.kill()
		}
	}()
	if !r.await(r.healthy) {
		return errors.New("the pool does not start")
	}
	if _, err := r.eachColdKey(r.processes[0], "+OK\r\n", "SET", "", "cold"); err != nil {
		return err
	}
	for i, p := range r.processes {
		r.startClient(p, 0, false)
		r.startClient(p, 1, i > 0 || !r.shared || r.w.Rand().IntN(2) == 0)
		for database := 1; database <= r.selects; database++ {
			r.startClientIn(database, p, database, true)
		}
	}
	const span = 8 * time.Second
	gentle := r.w.Rand().IntN(8) == 0 && !r.starves
	if gentle {
		r.stats.gentle++
		r.suspend(r.between(time.Second, 4*time.Second), r.servers[r.w.Rand().IntN(3)].Loop)
	} else {
		r.flushes = !r.cached // a near cache may learn late of a flush through another proxy
		r.disturb(span / 2)
	}
	if r.starves {
		r.starveUntil(r.w.Now() + span)
	}
	r.run(span)
	r.adoptServers()
	if !r.await(r.healthy) {
		return fmt.Errorf("after a minute, not all servers are in use: %s", r.describe())
	}
	r.run(300 * time.Millisecond)
	r.closing = true
	for _, p := range r.processes {
		if lost, err := r.eachColdKey(p, "$4\r\ncold\r\n", "GET", ""); err != nil {
			return err
		} else if lost != nil && !cacheForgets.when(!gentle) {
			return fmt.Errorf("a server has only hung, but %q are lost", lost)
		}
	}
	stats := r.history.Stats()
	r.stats.reads, r.stats.hits = stats.Reads, stats.Hits
	return r.history.Check()
}

// describe returns the states of the servers, as each process sees them.
func (r *poolRun) describe() (text string) {
	for _, p := range r.processes {
		text += fmt.Sprintf("\n%s: %q %+v", p.host, p.refusal, p.statuses)
		if to := p.rerouter; to != nil {
			text += fmt.Sprintf(" %q %q %+v %+v", to.Trouble().Text, to.Outlook(p.Config()).Text, to.Move(), to.Layout())
		}
	}
	return text
}

// explorePool runs n seeds, half of them with near caches.
func explorePool(t *testing.T, n int, shared bool) {
	var mu sync.Mutex
	var total poolStats
	explore(t, n, func(seed uint64, trace io.Writer) error {
		r, err := runPool(seed, trace, shared, poolMutant{})
		mu.Lock()
		defer mu.Unlock()
		s := r.stats
		total = poolStats{total.rerouted + s.rerouted, total.lists + s.lists, total.nearHits + s.nearHits, total.reads + s.reads, total.hits + s.hits, total.gentle + s.gentle,
			total.reloads + s.reloads}
		return err
	})
	t.Logf("%+v", total)
	if _, _, replay := oneSeed(t); !replay && (total.hits < total.reads/3 || total.rerouted < n/3 || total.nearHits < 20*n || shared && (total.lists == 0 || total.reloads == 0)) {
		t.Error("the runs have too few changes and faults, or too many, to prove anything")
	}
}

func TestSoleProxyNeverReturnsAnOlderValue(t *testing.T) {
	explorePool(t, costlySeeds(150, 40_000), false)
}

func TestProxiesOfAFleetNeverReturnOlderValuesThanPromised(t *testing.T) {
	explorePool(t, costlySeeds(120, 40_000), true)
}

func TestMistakesOfAFleetAreCaught(t *testing.T) {
	tier.Long(t)
	for name, m := range map[string]poolMutant{"loops ignore the permit": {ignoresPermits: true}, "writes are not recorded": {skipsRecord: true}} {
		seed, err := firstFailure(300, func(seed uint64, trace io.Writer) error {
			_, err := runPool(seed, trace, true, m)
			if err != nil && strings.Contains(err.Error(), " finds something") {
				return nil // a deleted key is back, but a later seed must also show an old value
			}
			return err
		})
		if err == nil || !strings.Contains(err.Error(), " reads ") {
			t.Errorf("%s: no old value is found: %v", name, err)
		}
		t.Logf("%s: seed %d: %v", name, seed, err)
	}
}

func TestRunsOfAFleetDependOnlyOnTheSeed(t *testing.T) {
	for seed := range uint64(tier.Seeds(3, 100)) {
		outcome := func() string {
			r, err := runPool(seed, nil, true, poolMutant{})
			return fmt.Sprint(r.stats, r.w.Now(), r.w.Rand().Uint64(), err)
		}
		if first, second := outcome(), outcome(); first != second {
			t.Errorf("seed %d: %s, and then %s", seed, first, second)
		}
	}
}

// fleetSnapshot returns the initial snapshot of a pool, in which all servers are up.
func fleetSnapshot(pool router.Pool) *router.Snapshot {
	key := fmt.Sprint(pool.Distribution, len(pool.Servers))
	if s, ok := snapshots.Load(key); ok {
		return s.(*router.Snapshot)
	}
	s, err := router.New(1, []router.Pool{pool}, nil)
	if err != nil {
		panic(err)
	}
	snapshots.Store(key, s)
	return s
}
