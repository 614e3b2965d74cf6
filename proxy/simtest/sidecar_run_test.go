package simtest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"ringmain/health"
	"ringmain/internal/config"
	"ringmain/internal/consensus/voting"
	"ringmain/internal/ioloop/sim"
	"ringmain/internal/state"
	"ringmain/internal/testkit/history"
	"ringmain/internal/testkit/sidecarcheck"
	"ringmain/internal/testkit/simredis"
	"ringmain/proxy"
	"ringmain/resp"
	"ringmain/router"
)

// sidecarFile is the set-up of docs/sidecar.md, with two shorter times: max_ttl, and with it each quarantine, and timeouts.slow, for which a
// pending KEYS keeps a hanging server in use.
var sidecarFile = sync.OnceValue(func() *config.Config {
	cfg, err := config.Parse("simulation", []byte(`loops: 2
topology: {store: quorum, quorum: safe, max_members: 3}
databases: [0, 1]
pools:
  main:
    on_node_down: reroute
    timeouts: {slow: 4s}
    nodes: [{name: a, address: '10.0.1.1:6379'}, {name: b, address: '10.0.1.2:6379'}, {name: c, address: '10.0.1.3:6379'}]
quorums: {safe: {nodes: ['10.0.1.4:6379', '10.0.1.5:6379', '10.0.1.6:6379'], node_timeout: 400ms}}
locks: [{keys: 'lock:*', quorum: safe, max_ttl: 3s}]
counters: [{keys: 'counter:*', quorum: safe}]
`))
	if err != nil {
		panic(err)
	}
	return cfg
})

const (
	sidecarDatabases = 2
	// sidecarPatience limits each wait for the fleet. It begins anew with each start of a sidecar, and does not run while there is none.
	sidecarPatience = 25 * time.Second
)

var errNeedsOperator = errors.New("the sidecars do not recover by themselves")

// sidecarRun is a fleet of identical sidecars with their applications, a cache and a quorum. After the quorum's initialisation, it needs
// no operator. Methods that wait are for tasks of director.
type sidecarRun struct {
	scene
	file          *config.Config
	model         *proxy.Config // has the limits and the log
	cache, quorum []*server
	started       []*sidecar // including those that are gone
	director      *simPace
	audit         *sidecarcheck.Audit
	story         []string // see note
	failure       error    // see abort
	settled       bool     // see awaitSettled
	// quorumStruck is when the storm has begun its latest fault of the quorum.
	quorumStruck time.Duration

	impatient  bool                      // the applications in database 1 time out
	failed     map[*server]time.Duration // since when each of these servers has hung or been down
	fullUntil  map[*server]time.Duration
	episodes   int               // see leaver
	pause      time.Duration     // the longest between two commands of an application to the cache
	plan       *state.Plan       // the latest one that a server has got; see noticed
	changed    time.Duration     // when its change was announced
	planned    func(*state.Plan) // is called with each new plan, before any proxy can read it; can be nil
	reached    sidecarPaths
	service    cacheService
	returns    returnAmbush
	endsAtOnce bool // the script has checked the recovery of the cache, and has used no lock
}

// runSidecars starts the servers, plays a script, and checks the replies. mistake, if not nil, changes the Lua scripts that servers get.
func runSidecars(seed uint64, trace io.Writer, mistake *strings.Replacer, script func(*sidecarRun)) (*sidecarRun, error) {
	return runSidecarsOn(6, seed, trace, mistake, script)
}

// runSidecarsOn is runSidecars with a number of servers. Those after the sixth suit a further quorum.
func runSidecarsOn(servers int, seed uint64, trace io.Writer, mistake *strings.Replacer, script func(*sidecarRun)) (*sidecarRun, error) {
	w := sim.New(seed)
	w.Trace(trace)
	r := &sidecarRun{scene: scene{w: w, clients: w.NewLoop(clientHost), chaos: w.NewLoop("chaos")}, file: sidecarFile(),
		pause: 400 * time.Millisecond, failed: map[*server]time.Duration{}, fullUntil: map[*server]time.Duration{}}
	r.model = r.config(seed, trace, options{servers: servers, loops: 1, configure: func(*scene, *proxy.Config, router.Pool) {}})
	r.cache, r.quorum = r.servers[:3], r.servers[3:6]
	lua := simredis.NewLua()
	for _, host := range r.servers {
		if trace == nil {
			host.OnExecute = nil
		}
		host.TellsActivity = true
		host.SyncsAlways = !slices.Contains(r.cache, host)
		host.Interpret = func(body string) simredis.Effect {
			return lua.Effect(cmp.Or(mistake, strings.NewReplacer()).Replace(body))
		}
	}
	for _, host := range r.cache {
		r.watchServer(host)
	}
	r.audit = sidecarcheck.New(sidecarcheck.Options{Databases: sidecarDatabases, Tags: sidecarTags(), SeesServers: true,
		MaxTTL: time.Duration(r.file.Locks[0].MaxTTL), Seed: seed})
	r.director = newSimPace(&r.scene, r.chaos)
	defer r.end()
	ended := false
	r.director.Go(func() {
		r.initialiseQuorum()
		if script(r); r.file.Topology.Shared() && !r.endsAtOnce {
			r.awaitRecovery()
		}
		ended = true
	})
	for !ended && r.failure == nil {
		r.run(10 * time.Millisecond)
	}
	if err := errors.Join(r.audit.Check(), r.failure); err != nil {
		return r, fmt.Errorf("%w\n%s", err, strings.Join(r.story, "\n"))
	}
	return r, nil
}

// sidecarTags returns a hash tag for each server of the cache.
var sidecarTags = sync.OnceValue(func() []string {
	settings := sidecarFile().Pools["main"]
	pool := router.Pool{Name: "main", Distribution: settings.Distribution, Hash: settings.Hash}
	for _, node := range settings.Nodes {
		pool.Servers = append(pool.Servers, router.Server{Name: node.Name, Weight: 1})
	}
	placed, err := router.New(1, []router.Pool{pool}, nil)
	if err != nil {
		panic(err)
	}
	tags := make([]string, len(pool.Servers))
	for i := 0; slices.Contains(tags, ""); i++ {
		tags[placed.Home(0, []byte(strconv.Itoa(i))).Server] = fmt.Sprint("{", i, "}")
	}
	return tags
})

func (r *sidecarRun) end() {
	r.director.kill()
	for _, p := range r.started {
		p.kill()
	}
}

// note records an event for the report of a failure.
func (r *sidecarRun) note(format string, args ...any) {
	r.w.Logf("director", format, args...)
	r.story = append(r.story, fmt.Sprintf("%8.3f ", r.w.Now().Seconds())+fmt.Sprintf(format, args...))
}

// fail ends the run with errNeedsOperator.
func (r *sidecarRun) fail(format string, args ...any) {
	r.abort(fmt.Errorf("%w: %s", errNeedsOperator, fmt.Sprintf(format, args...)))
}

// abort ends the run with an error, unless it has one.
func (r *sidecarRun) abort(err error) {
	if r.failure != nil {
		return
	}
	r.failure = err
	for _, p := range r.serving() {
		r.note("%s", p.describe())
	}
}

// initialiseQuorum is ringmain quorum init --at-once.
func (r *sidecarRun) initialiseQuorum() {
	world := &simWorld{simPace: r.director}
	var servers []voting.NewServer
	for _, host := range r.quorum {
		conn, _ := world.Dialer(health.Target{Address: host.Address(), Timeout: time.Second})(context.Background())
		defer conn.Close()
		ask := func(args ...any) (any, error) {
			var words []string
			for _, arg := range args {
				words = append(words, fmt.Sprint(arg))
			}
			reply, err := roundTrip(conn, words...)
			return history.Parse(reply), err
		}
		inspection, err := voting.Inspect(voting.FsyncAlways, ask)
		if err != nil {
			panic(err)
		}
		servers = append(servers, voting.NewServer{Name: host.Address(), Inspection: inspection, Ask: ask})
	}
	setup := voting.Initialisation{Nodes: r.file.Quorums["safe"].SetHash(), Hash: r.file.SettingsHash("safe"), Terms: r.file.Shared("safe").Text,
		Random: func() string { return fmt.Sprintf("%016x", world.Uint64()) }}
	if _, err := setup.Run(servers); err != nil {
		panic(err)
	}
}

// present returns the sidecars that serve or are starting.
func (r *sidecarRun) present() []*sidecar {
	return slices.DeleteFunc(slices.Clone(r.started), func(p *sidecar) bool { return p.gone })
}

func (r *sidecarRun) serving() []*sidecar {
	return slices.DeleteFunc(r.present(), func(p *sidecar) bool { return !p.serves })
}

func (r *sidecarRun) startApplications(p *sidecar) {
	if len(p.quorums.Config.Locks) == 0 { // they would take its refusals for wrong replies
		return
	}
	for database := range sidecarDatabases {
		caching := r.audit.NewApplication(database, sidecarcheck.Caching)
		c := r.useCache(p, database, caching, r.upTo(r.pause))
		if c.behind = func() [][]string { return caching.Behind(r.w.Now()) }; r.impatient && database == 1 {
			c.patience = func() time.Duration { return r.between(20*time.Millisecond, time.Second) }
		}
		r.connect(p, r.audit.NewApplication(database, sidecarcheck.LockingAndCounting), r.upTo(time.Second)).greeting = selecting(database)
	}
}

func selecting(database int) []string { return []string{"SELECT", strconv.Itoa(database)} }

func (r *sidecarRun) upTo(longest time.Duration) func() time.Duration {
	return func() time.Duration { return r.between(0, longest) }
}

// connect runs a client on a random loop of a sidecar.
func (r *sidecarRun) connect(p *sidecar, logic sidecarcheck.Client, think func() time.Duration) *client {
	c := &client{s: &r.scene, address: p.address(r.w.Rand().IntN(len(p.loops))), think: think}
	mustSucceed, sent := false, time.Duration(0)
	c.next = func() []string {
		args := logic.Next(r.w.Now())
		mustSucceed, sent = r.mustSucceed(args), r.w.Now()
		return args
	}
	c.done = func(args []string, reply []byte) {
		r.w.Logf(p.host, "answers %q with %q", args, reply)
		if mustSucceed && !p.wasTroubledAt(sent) && reply != nil && resp.IsError(reply) && !r.hasLostAGrant(sent, reply) {
			r.abort(fmt.Errorf("%w: %s answers %q with %q", errNeedlessRefusal, p.host, args, reply))
		}
		if reply == nil {
			logic.Done(r.w.Now(), sidecarcheck.ErrLost)
		} else {
			logic.Done(r.w.Now(), history.Parse(reply))
		}
	}
	p.clients = append(p.clients, c)
	c.start()
	return c
}

// await waits until obstacle returns "". If that takes too long, the run fails.
func (r *sidecarRun) await(obstacle func() string) {
	began, starts := r.w.Now(), len(r.started)
	for text := obstacle(); text != ""; text = obstacle() {
		if len(r.started) > starts || len(r.present()) == 0 {
			began, starts = r.w.Now(), len(r.started)
		}
		if r.w.Now()-began > sidecarPatience {
			r.fail("since %v, %s", began, text)
		}
		r.director.sleep(100 * time.Millisecond)
	}
}

// awaitAll waits until a sidecar serves, and all that do meet a condition. otherwise describes one that does not.
func (r *sidecarRun) awaitAll(condition func(*sidecar) bool, otherwise string) {
	r.await(func() string {
		list := r.serving()
		for _, p := range list {
			if !condition(p) {
				return p.host + " " + otherwise
			}
		}
		if len(list) == 0 {
			return "no sidecar listens"
		}
		return ""
	})
}

func (r *sidecarRun) awaitStart(list ...*sidecar) {
	for _, p := range list {
		r.await(func() string {
			if p.serves || p.gone {
				return ""
			}
			return p.host + " does not listen"
		})
	}
}

// awaitProbe waits until a sidecar has served everything, or is gone.
func (r *sidecarRun) awaitProbe(p *sidecar) {
	if r.awaitStart(p); p.gone {
		return
	}
	probe, failure := r.audit.NewProbe(), "no reply"
	c := r.connect(p, probe, func() time.Duration {
		if probe.Failure == "" {
			return 0
		}
		failure = probe.Failure
		return 300 * time.Millisecond
	})
	r.await(func() string {
		if c.ended {
			return ""
		}
		return p.host + " does not serve: " + failure
	})
}

// awaitService waits until a random sidecar has served everything. If that one leaves, it asks another.
func (r *sidecarRun) awaitService() {
	for {
		r.awaitAll(func(*sidecar) bool { return true }, "")
		list := r.serving()
		p := list[r.w.Rand().IntN(len(list))]
		if r.awaitProbe(p); !p.gone {
			return
		}
	}
}

// awaitRecovery waits until all sidecars use all servers, and serve everything. Those that were told to stop must have done so.
func (r *sidecarRun) awaitRecovery() {
	r.awaitStart(r.present()...)
	r.awaitCache()
	r.review()
	r.director.sleep(time.Second) // the applications read what has returned
	r.awaitQuorum()
	r.awaitSettled()
	r.awaitMembers()
	for _, p := range r.present() {
		r.awaitProbe(p)
	}
	r.await(func() string {
		for _, p := range r.started {
			if p.gone && !p.pace.killed {
				return p.host + " does not stop"
			}
		}
		return ""
	})
}

// awaitCache waits until the cache has got over its latest fault.
func (r *sidecarRun) awaitCache() {
	r.awaitAll(func(p *sidecar) bool { return p.usesCache() && !slices.ContainsFunc(r.cache, lacksNotice) }, "does not use the whole cache")
}

// lacksNotice reports whether no coordinator has written to the present process of a server.
func lacksNotice(host *server) bool {
	notice, _ := host.Get(refuge, state.NoticeKey)
	return !strings.HasPrefix(notice, host.RunID())
}

// awaitQuorum waits until the quorum has got over its latest fault. It also asks the servers, because a frozen sidecar knows of none.
func (r *sidecarRun) awaitQuorum() {
	r.awaitAll(func(p *sidecar) bool { return p.usesQuorum() && !slices.ContainsFunc(r.quorum, cannotVote) }, "does not use the whole quorum")
}

func cannotVote(host *server) bool {
	_, isQuarantined := host.Get(0, voting.QuarantineKey)
	return isQuarantined || lacksIdentity(host)
}

func lacksIdentity(host *server) bool {
	_, found := host.Get(0, voting.IdentityKey)
	return !found
}
