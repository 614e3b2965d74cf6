package simtest

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/ioloop"
	"ringmain/internal/testkit/history"
	"ringmain/internal/testkit/tier"
	"ringmain/proxy/near"
	"ringmain/router"
)

// mixedRun is a cache of a sole proxy whose clients mix all kinds of commands in pipelines: transactions, watches, blocking pops, TTLs
// and flushes. Its faults are short and dense. Besides old values, its checks find late writes, repeated ones, slow replies, and
// keys that are missing without a reason.
type mixedRun struct {
	*poolRun
	mixedCase
	proxy        *process
	listed       []*server        // by slot
	placed       *router.Snapshot // while all servers are in use
	writeTracker *writeTracker
	audit        audit
	outages      outageWatch
	keys         []string // all that clients use
	coldKeys     []string // written once, during an outage
	// lagsUntil is the time until which the near cache may not know of a write whose client has gone.
	lagsUntil time.Duration
	// returned, if set, is called for each server that gets a marker during a return. own is set for the returning one.
	returned func(on *server, own bool)
	fault    error // the first one
}

// mixedCase says what a mixedRun stresses.
type mixedCase struct {
	large          bool // there are five servers, of which two may be out
	foreignWrites  bool // other programs use the servers, which ends rerouting
	manyWatches    bool
	split          bool // the pool has split_transactions, and many transactions have two hash tags
	frequentFaults []int
	mutate         func(*mixedRun) // is called when the pool is in use; can be nil
}

// mixedCases take turns.
var mixedCases = []mixedCase{
	{},
	{frequentFaults: []int{faultCutToServer, faultHang, faultReset}, manyWatches: true},
	{frequentFaults: []int{faultKillProxyInCut, faultKillProxyInHang, faultKillProxyInCrash, faultQuickRestart}},
	{frequentFaults: []int{faultKillProxyAtMarker, faultLostReplyAndKill, faultLostOwnReplyAndKill, faultHang, faultCutToServer}},
	{frequentFaults: []int{faultFlap, faultHang, faultCutToServer, faultDrain}, large: true},
	{frequentFaults: []int{faultSecondProxy, faultHang, faultCutToServer, faultDrain}, foreignWrites: true},
	{large: true},
}

const (
	// queueLimit is far more than the clients of a mixedRun have pending, in bytes.
	queueLimit = 1 << 20
	// mixedPatience is how long a pipeline may take. One with a slow command gets slowTimeout more.
	mixedPatience = 6 * requestTimeout
	slowTimeout   = time.Second
)

func newMixedRun(seed uint64, trace io.Writer, c mixedCase) *mixedRun {
	f := &mixedRun{poolRun: newPoolServers(seed, trace, false, poolMutant{}), mixedCase: c}
	f.history = history.New()
	f.history.ForgetsFailedWrites()
	f.history.LooseClocks()
	if nearCacheLags.when(f.cached) {
		f.history.LateLosses(near.MaxDelay)
	}
	if f.listed = f.servers[:3]; c.large {
		f.addFifthServer(seed)
		f.listed = f.servers
	}
	f.keys = slices.Concat(plainKeys, counterKeys, setnxKeys, lifetimeKeys, taggedKeys)
	f.audit = audit{f: f, writeAudit: newWriteAudit(f.fail), lost: map[string][]lostCall{}, past: map[string]bool{}}
	f.observe = f.audit.executed
	f.writeTracker = newWriteTracker(f)

	rng := f.w.Rand()
	distribution := []string{"ring", "ketama", "jump", "maglev"}[rng.IntN(4)]
	f.settings = func() string {
		return fmt.Sprintf("    on_node_down: reroute\n    distribution: %s\n    split_transactions: %v\n    moves: {keys: forget}\n"+
			"    timeouts: {connect: 100ms, request: %v, slow: %v%s}\n", distribution, c.split, requestTimeout, slowTimeout, waitSetting(seed%3 != 0))
	}
	file := f.file(f.listed)
	file.Pools["main"].Health.Interval = config.Duration(100 * time.Millisecond)
	if rng.IntN(4) == 0 {
		file.Pools["main"].OnNodeReturn = "flush"
	}
	f.proxy = f.newProcess(proxyHost, file, false, 1+rng.IntN(2))
	f.proxy.loopTap = f.writeTracker.tap
	f.proxy.front = func(h ioloop.Handler) ioloop.Handler { return &trackedSession{Handler: h, f: f} }
	f.proxy.onStep = f.watchOutages
	f.proxy.start()
	return f
}

// runMixed runs clients, with faults of the servers, the network and the proxy.
func runMixed(seed uint64, trace io.Writer, c mixedCase) (*mixedRun, error) {
	f := newMixedRun(seed, trace, c)
	defer f.proxy.kill()
	if !f.await(f.healthy) {
		return f, errors.New("the pool does not start")
	}
	f.placed = f.proxy.cores[0].Servers.Snapshot()
	if c.mutate != nil {
		c.mutate(f)
	}
	var all []*variedClient
	for i := range 8 {
		p := &variedClient{f: f, number: i, address: f.proxy.address(i)}
		all = append(all, p)
		p.start()
	}
	const span = 4 * time.Second
	f.scheduleSaves(f.w.Now() + span)
	f.scheduleFaults(span, 4+f.w.Rand().IntN(8))
	f.run(span)
	if f.fault == nil {
		f.closing = true
		f.heal()
		f.finish(all)
	}
	return f, cmp.Or(f.history.Check(), f.fault)
}

// finish ends the clients, waits for all servers to be back, and checks everything.
func (f *mixedRun) finish(all []*variedClient) {
	f.adoptServers()
	if !f.await(func() bool { return ended(all) && f.usesAll() }) {
		f.fail("after a minute clients still wait, or servers are not back: %s", f.describe())
		return
	}
	f.run(2 * time.Second)
	var last []*variedClient
	for i := range f.proxy.loops {
		p := &variedClient{f: f, number: len(all) + i, address: f.proxy.address(i)}
		left := f.keys
		p.script = func() (requests []*request) {
			for ; len(left) > 0 && len(requests) < 20; left = left[1:] {
				requests = append(requests, &request{args: []string{"GET", left[0]}, kind: "$"})
			}
			return requests
		}
		last = append(last, p)
		p.start()
	}
	if !f.await(func() bool { return ended(last) && f.usesAll() }) {
		f.fail("at the end clients still wait, or servers are not back")
	}
	if err := f.misplacedKeys(); err != nil {
		f.fail("%v", err)
	}
	if err := f.audit.check(); err != nil {
		f.fail("%v", err)
	}
}

func ended(all []*variedClient) bool {
	for _, p := range all {
		if !p.ended {
			return false
		}
	}
	return true
}

// owner returns the server of a key while all are in use.
func (f *mixedRun) owner(key string) *server { return f.listed[f.placed.Home(0, []byte(key)).Server] }

// usesAll reports whether the proxy uses all servers, even if rerouting has ended.
func (f *mixedRun) usesAll() bool {
	for slot := range f.listed {
		if !f.proxy.statuses[slot].InUse {
			return false
		}
	}
	return f.proxy.serves
}

// fail records the first error.
func (f *mixedRun) fail(format string, args ...any) {
	if f.fault == nil {
		f.fault = fmt.Errorf(format, args...)
		f.w.Logf("audit", "FAULT %v", f.fault)
	}
}

func TestReroutingNeverReturnsAnOlderValue(t *testing.T) {
	var reads, hits, rerouted, restarts atomic.Int64
	n := costlySeeds(105, 40_000)
	exploreNear(t, n, 100, func(seed uint64, trace io.Writer) (int, error) {
		f, err := runMixed(seed, trace, mixedCases[seed%uint64(len(mixedCases))])
		stats := f.history.Stats()
		reads.Add(int64(stats.Reads))
		hits.Add(int64(stats.Hits))
		rerouted.Add(int64(f.stats.rerouted))
		restarts.Add(int64(f.starts - 1))
		return f.stats.nearHits, err
	})
	t.Logf("%d reads, %d hits, %d rerouted servers, %d restarts", reads.Load(), hits.Load(), rerouted.Load(), restarts.Load())
	if _, _, replay := oneSeed(t); !replay && (hits.Load() < reads.Load()/2 || int(rerouted.Load()) < n || int(restarts.Load()) < n/2) {
		t.Error("the runs have too few faults, or too many, to prove anything")
	}
}

func TestRunsWithMixedCommandsNoticeOldValuesAndLostKeys(t *testing.T) {
	tier.Long(t)
	for finding, mutate := range map[string]func(*mixedRun){
		" reads ": func(f *mixedRun) { // the loops lose their records
			f.proxy.onStep = func(loop int, step func()) {
				for slot := range f.listed {
					f.proxy.cores[loop].Servers.TakeMissed(slot)
				}
				f.watchOutages(loop, step)
			}
		},
		" finds nothing": func(f *mixedRun) { // keys vanish without an eviction
			f.chaos.After(2*time.Second, func() {
				for _, key := range plainKeys {
					f.owner(key).Remove(0, key)
				}
			})
		},
	} {
		_, err := firstFailure(50, func(seed uint64, trace io.Writer) error {
			f, _ := runMixed(seed, trace, mixedCase{frequentFaults: []int{faultDrain}, mutate: mutate})
			if err := f.history.Check(); err != nil && strings.Contains(err.Error(), finding) {
				return err
			}
			return nil
		})
		if !errors.As(err, new(*history.Fault)) {
			t.Errorf("no client%s: the result is %v", finding, err)
		}
	}
}

func TestRunsWithMixedCommandsDependOnlyOnTheSeed(t *testing.T) {
	explore(t, tier.Seeds(3, 100), func(seed uint64, _ io.Writer) error {
		outcome := func() string {
			f, err := runMixed(seed, nil, mixedCase{})
			return fmt.Sprint(f.history.Stats(), f.w.Now(), f.w.Rand().Uint64(), err)
		}
		if first, second := outcome(), outcome(); first != second {
			return fmt.Errorf("%s, and then %s", first, second)
		}
		return nil
	})
}
