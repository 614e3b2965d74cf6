package simtest

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/state"
	"ringmain/internal/testkit/sidecarcheck"
	"ringmain/internal/testkit/simredis"
	"ringmain/internal/topology"
	"ringmain/resp"
)

// The runs in this file are short, and spend their time on quick reroutes and on the copy in a return. The storm strikes that copy, too.

var errLongerTTL = errors.New("a TTL grows")

// returnSteps are the coordinator's commands while a return holds the clients', in their order.
var returnSteps = []string{"CLIENT", "HGET", "SET", "TIME", "SCAN", "MEMORY", "DUMP", "DUMP", "RESTORE"}

// returnAmbush is the state of ambushReturns.
type returnAmbush struct {
	// step is the command that leads to the next strike, or "".
	step string
	// skews has by how much the clock of each server is ahead.
	skews map[*server]time.Duration
	// deadlines has the latest time at which each of the keys of plantMortals may exist.
	deadlines map[string]time.Duration
	// keepsDirty has until when each server refuses to flush a refuge that it uses.
	keepsDirty map[*server]time.Duration
}

// watchReturn is called for each command of a coordinator to the cache.
func (r *sidecarRun) watchReturn(sender string, to *server, args [][]byte) {
	a, name := &r.returns, string(args[0])
	if r.plan == nil || r.plan.Held() < 0 {
		return
	}
	if name == "RESTORE" {
		r.reached[keyCopiedHome]++
		millis, _ := strconv.ParseInt(string(args[2]), 10, 64)
		left := time.UnixMilli(millis).Sub(to.Loop.Now().Add(a.skews[to]))
		if deadline, isMortal := a.deadlines[string(args[1])]; isMortal && (millis == 0 || r.w.Now()+left > deadline+time.Millisecond) {
			r.abort(fmt.Errorf("%w: %s has %v left, and must end at %v", errLongerTTL, args[1], left, deadline))
		} else if isMortal && left < 0 {
			r.reached[expiryInCopy]++
		}
	}
	if name == a.step {
		a.step = ""
		home := r.cache[r.plan.Held()]
		if i := slices.IndexFunc(r.present(), func(p *sidecar) bool { return p.host == sender }); i >= 0 {
			coordinator := r.present()[i]
			r.note("the return of %s is struck at %s", home.Address(), name)
			r.chaos.After(0, func() { r.strikeReturn(coordinator, home, name) })
		}
	}
}

// ambushReturn strikes the next return at a random step.
func (r *sidecarRun) ambushReturn() { r.returns.step = pickOne(r, returnSteps) }

func (r *sidecarRun) strikeReturn(coordinator *sidecar, home *server, step string) {
	other := pickOne(r, slices.DeleteFunc(slices.Clone(r.cache), func(s *server) bool { return s == home }))
	_, hasFailed := r.failed[other]
	switch kind := r.w.Rand().IntN(8); {
	case coordinator.gone:
	case step == "DUMP" && kind%2 == 0:
		r.reached[lateRestore]++
		coordinator.cut(r.between(100*time.Millisecond, 2500*time.Millisecond), home)
	case kind < 2:
		r.reached[deathInReturn]++
		r.note("%s is killed", coordinator.host)
		coordinator.kill()
		r.addSidecar()
	case kind < 3:
		coordinator.freeze(r.between(0, 2*time.Second), coordinator.allLoops()...)
	case kind < 5:
		coordinator.cut(r.between(100*time.Millisecond, 2500*time.Millisecond), home)
	case kind < 7 && !hasFailed:
		r.reached[refugeRestarted]++
		r.crash(other)()
	default:
		pickOne(r, r.cache).Loop.Stall(r.between(0, 300*time.Millisecond))
	}
}

// plantMortals writes keys of a server that is out, with TTLs that end around its return.
func (r *sidecarRun) plantMortals(host *server) {
	var commands [][]string
	for range 8 {
		ttl := r.between(time.Millisecond, 3*time.Second)
		key := fmt.Sprint(r.tagOf(host), "mortal", r.w.Rand().Uint64())
		commands = append(commands, []string{"SET", key, "x", "PX", strconv.FormatInt(ttl.Milliseconds(), 10), "NX"})
	}
	if list := r.serving(); len(list) > 0 {
		r.converse(pickOne(r, list), commands, func(args []string, reply []byte) {
			if millis, _ := strconv.Atoi(args[4]); reply != nil && !resp.IsError(reply) {
				r.returns.deadlines[args[1]] = r.w.Now() + time.Duration(millis)*time.Millisecond
			}
		}).start()
	}
}

// prepareReturns gives the servers of the cache different clocks, and the means to keep a refuge dirty.
func (r *sidecarRun) prepareReturns() {
	r.returns = returnAmbush{skews: map[*server]time.Duration{}, deadlines: map[string]time.Duration{}, keepsDirty: map[*server]time.Duration{}}
	for _, host := range r.cache {
		r.returns.skews[host] = r.between(0, 4*time.Second) - 2*time.Second
		host.StepClock(r.returns.skews[host])
		interpret := host.Interpret
		host.Interpret = func(body string) simredis.Effect {
			effect := interpret(body)
			if body != topology.FlushRefuge {
				return effect
			}
			return func(call func(...string) []byte, keys, argv [][]byte) []byte {
				if len(argv[0]) > 0 && r.w.Now() < r.returns.keepsDirty[host] {
					return []byte("-ERR not now\r\n")
				}
				return effect(call, keys, argv)
			}
		}
	}
}

// returnAgainAndAgain lets one server stall for about as long as a reroute takes, or fail until it is rerouted, once or twice.
func (r *sidecarRun) returnAgainAndAgain() {
	rng, file, pool := r.w.Rand(), *r.file, *r.file.Pools["main"]
	pool.Health.Hold, pool.Health.Rise = 0, 1 // so that a run is short
	file.Locks, file.Counters = nil, nil
	file.Pools = map[string]*config.Pool{"main": &pool}
	r.file = &file
	r.prepareReturns()
	for range 2 + rng.IntN(3) {
		r.addSidecar()
	}
	r.awaitStart(r.present()...)
	r.awaitCache()
	for _, p := range r.serving() {
		database := rng.IntN(sidecarDatabases)
		r.useCache(p, database, r.audit.NewApplication(database, sidecarcheck.Caching), r.upTo(100*time.Millisecond))
	}
	enough, host := true, pickOne(r, r.cache)
	r.planned = r.ambush(&enough, false)
	for outages := 1 + rng.IntN(2); outages > 0; outages-- {
		if outages > 1 && rng.IntN(2) == 0 {
			r.returns.keepsDirty[pickOne(r, r.cache)] = r.w.Now() + 6*time.Second
		}
		r.director.sleep(r.between(0, 500*time.Millisecond))
		r.goOutBriefly(host)
		r.awaitCache()
		r.review()
	}
	r.director.sleep(300 * time.Millisecond)
	r.endsAtOnce = true
}

// goOutBriefly returns when the fault is over, and any return is still to come.
func (r *sidecarRun) goOutBriefly(host *server) {
	r.dump(host)
	r.leaveWritesUnderWay(host)
	kind := r.w.Rand().IntN(4)
	end := []serverFault{(*sidecarRun).hang, (*sidecarRun).hang, (*sidecarRun).hang, (*sidecarRun).crash}[kind](r, host)
	if kind == 0 {
		r.reached[stallAtLimit]++
		r.director.sleep(r.between(300*time.Millisecond, 800*time.Millisecond))
	} else {
		r.await(func() string {
			if !r.plan.Servers[slices.Index(r.cache, host)].Rerouted {
				return "the server is not rerouted"
			}
			return ""
		})
		if slices.ContainsFunc(r.plan.Servers, func(s state.Planned) bool { return s.Dirty }) {
			r.reached[dirtyRefuge]++
		}
		r.plantMortals(host)
		r.director.sleep(r.between(0, 300*time.Millisecond))
		for _, other := range r.cache {
			if other != host {
				r.dump(other)
			}
		}
		r.director.sleep(r.between(0, 300*time.Millisecond))
	}
	if r.w.Rand().IntN(4) > 0 {
		r.ambushReturn()
	}
	end()
}

func TestSidecarsCopyNoOldValueHome(t *testing.T) {
	var runs, hits atomic.Int64
	var reached [sidecarPathCount]atomic.Int64
	explore(t, costlySeeds(40, 20_000), func(seed uint64, trace io.Writer) error {
		r, err := runSidecars(seed, trace, nil, (*sidecarRun).returnAgainAndAgain)
		runs.Add(1)
		hits.Add(int64(r.audit.Counts().Hits))
		for path, n := range r.paths() {
			reached[path].Add(int64(n))
		}
		return err
	})
	var report []string
	for path := keyCopiedHome; path < sidecarPathCount; path++ {
		report = append(report, fmt.Sprint(reached[path].Load(), " ", sidecarPathNames[path]))
		if runs.Load() >= 1000 && reached[path].Load() == 0 {
			t.Errorf("the runs have no %s", sidecarPathNames[path])
		}
	}
	t.Logf("%d hits, %s", hits.Load(), strings.Join(report, ", "))
	if n := runs.Load(); n >= 10 && min(hits.Load(), reached[keyCopiedHome].Load()) < n {
		t.Error("the runs copy and read too few keys to prove anything")
	}
}
