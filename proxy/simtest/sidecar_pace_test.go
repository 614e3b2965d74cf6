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
	"ringmain/internal/fleet"
	"ringmain/internal/peers"
	"ringmain/internal/state"
	"ringmain/internal/testkit/tier"
	"ringmain/resp"
)

// The scenes in this file measure how long a failure makes the commands of sidecars wait. Only one sidecar has a client, and it has no seat
// if there are enough, so the votes and most permits are those of idle proxies.

var (
	errLongWait     = errors.New("a command fails, or waits longer than it needs to")
	errNeedlessFall = errors.New("a server is taken out without need")
)

// pacedRun is a sidecarRun with one client, which keeps reading a key of the victim.
type pacedRun struct {
	*sidecarRun
	victim *server
	slot   int // of victim
	busy   *sidecar
	// longest is the longest wait since the last call of expectWaits, and sent the time of the pending command, or 0.
	longest, sent time.Duration
	// falls counts how often the victim has gone out.
	falls   int
	mayFail bool // the client may get errors
}

// paceScene is played by a number of sidecars, or by a sole proxy if that is 0. edit, if not nil, changes the settings of the cache.
type paceScene struct {
	sidecars int
	edit     func(*config.Pool)
	play     func(*pacedRun)
}

func (s paceScene) run(seed uint64, trace io.Writer) error {
	return errorOf(runSidecars(seed, trace, nil, func(r *sidecarRun) { s.play(s.begin(r)) }))
}

func (s paceScene) begin(r *sidecarRun) *pacedRun {
	file, pool := *r.file, *r.file.Pools["main"]
	if s.edit != nil {
		s.edit(&pool)
	}
	if s.sidecars == 0 {
		file.Topology = config.Topology{Store: "local", SoleProxy: true}
	}
	file.Pools = map[string]*config.Pool{"main": &pool}
	r.file = &file
	r.startFleet(max(s.sidecars, 1))
	for _, p := range r.present() {
		for _, c := range p.clients {
			c.ended, c.think = true, func() time.Duration { return time.Hour }
		}
	}
	r.director.sleep(10*time.Second + r.between(0, time.Second)) // the seats settle
	slot := r.w.Rand().IntN(len(r.cache))
	run := &pacedRun{sidecarRun: r, victim: r.cache[slot], slot: slot, busy: bestFirst(r.present(), (*sidecar).standsBy)[0]}
	run.read(sidecarTags()[slot] + "paced")
	run.countFalls()
	r.director.sleep(time.Second)
	return run
}

func (p *sidecar) standsBy() bool {
	f, isFleet := p.pools.Rerouter("main").(*fleet.Fleet)
	return isFleet && !f.IsMember()
}

func (r *pacedRun) read(key string) {
	c := &client{s: &r.scene, address: r.busy.address(0), think: r.upTo(20 * time.Millisecond)}
	c.next = func() []string {
		r.sent = r.w.Now()
		return []string{"GET", key}
	}
	c.done = func(_ []string, reply []byte) {
		r.longest, r.sent = max(r.longest, r.w.Now()-r.sent), 0
		if !resp.IsNull(reply) && !r.mayFail && r.file.Pools["main"].MaxWait() > 0 {
			r.abort(fmt.Errorf("%w: the reply is %q", errLongWait, reply))
		}
	}
	c.start()
}

// watch calls f every few milliseconds, until the run ends.
func (r *pacedRun) watch(f func()) {
	r.director.Go(func() {
		for ; ; r.director.sleep(5 * time.Millisecond) {
			f()
		}
	})
}

// countFalls watches the status in the busy sidecar.
func (r *pacedRun) countFalls() {
	wasInUse := true
	r.watch(func() {
		isInUse := r.busy.pools.Status("main", r.slot).InUse
		if wasInUse && !isInUse {
			r.falls++
		}
		wasInUse = isInUse
	})
}

// expectWaits lets time pass, in which no command may wait longer than a limit.
func (r *pacedRun) expectWaits(what string, limit, during time.Duration) {
	r.director.sleep(during)
	if r.sent != 0 {
		r.longest = max(r.longest, r.w.Now()-r.sent)
	}
	if r.note("%s costs %v", what, r.longest); r.longest > limit {
		r.abort(fmt.Errorf("%w: %v for %s", errLongWait, r.longest, what))
	}
	r.longest = 0
}

func (r *pacedRun) expectFalls(most int) {
	if r.falls > most {
		r.abort(fmt.Errorf("%w: %d times", errNeedlessFall, r.falls))
	}
}

const (
	crashWait  = 300 * time.Millisecond
	returnWait = 450 * time.Millisecond
)

// expectPromptPlans demands that no sidecar stays with an announcement for long when another one has the next plan.
func (r *pacedRun) expectPromptPlans() {
	const limit = 100 * time.Millisecond
	arrived := map[uint64]time.Duration{} // by epoch
	r.watch(func() {
		for _, p := range r.present() {
			f, isFleet := p.pools.Rerouter("main").(*fleet.Fleet)
			if !isFleet {
				return
			}
			plan := f.Plan()
			arrived[plan.Epoch] = cmp.Or(arrived[plan.Epoch], r.w.Now())
			if next := arrived[plan.Epoch+1]; plan.Change != nil && next != 0 && r.w.Now()-next > limit {
				r.abort(fmt.Errorf("%w: %s misses the end of a change", errLongWait, p.host))
			}
		}
	})
}

func (r *pacedRun) crashes() {
	r.expectPromptPlans()
	end := r.crash(r.victim)
	r.expectWaits("a crash", crashWait, 3*time.Second)
	end()
	r.expectWaits("the return", returnWait, 5*time.Second)
	r.expectFalls(1)
}

// drains has announcements that no failure foretells. Once all sidecars have one, it must end before their next round.
func (r *pacedRun) drains() {
	var lastWithout time.Duration
	r.watch(func() {
		if slices.ContainsFunc(r.present(), func(p *sidecar) bool { return p.pools.Rerouter("main").(*fleet.Fleet).Plan().Change == nil }) {
			lastWithout = r.w.Now()
		} else if r.w.Now()-lastWithout > 200*time.Millisecond {
			r.abort(fmt.Errorf("%w: all sidecars stay with an announcement", errLongWait))
		}
	})
	for range 3 {
		end := r.drain(r.victim)
		r.director.sleep(r.between(3*time.Second, 4*time.Second))
		end()
		r.director.sleep(r.between(3*time.Second, 4*time.Second))
	}
}

func (r *pacedRun) restarts() {
	// All but the last are over before the first probe.
	for n, longest := range []time.Duration{40, 40, 40, 40, 120} {
		end := r.crash(r.victim)
		r.director.sleep(r.between(0, longest*time.Millisecond))
		end()
		r.expectWaits("a restart", 600*time.Millisecond, 2*time.Second)
		r.expectFalls(n + 1)
	}
}

func (r *pacedRun) hangs() { r.hangsFor(hangWait) }

func (r *pacedRun) hangsFor(limit time.Duration) {
	end := r.hang(r.victim)
	r.expectWaits("a hang", limit, 5*time.Second)
	end()
	r.expectWaits("the return", returnWait, 5*time.Second)
	r.expectFalls(1)
}

// stallsAndHangs first lengthens the time for which the coordinator's calls and the members wait for the victim.
func (r *pacedRun) stallsAndHangs() {
	for range 3 {
		r.victim.Loop.Stall(300 * time.Millisecond)
		r.director.sleep(r.between(2*time.Second, 3*time.Second))
	}
	r.hangsFor(hangWait + 600*time.Millisecond)
}

func (r *pacedRun) stalls() {
	r.victim.Loop.Stall(1500 * time.Millisecond)
	r.expectWaits("a stall", hangWait, 5*time.Second)
	r.expectFalls(1)
}

// lags keeps the busy sidecar from the victim until the return is announced, so that its health checks still find that down.
func (r *pacedRun) lags() {
	cut := func(on bool) {
		r.w.Partition(r.busy.host, r.victim.Loop.Host(), on)
		r.w.Partition(r.victim.Loop.Host(), r.busy.host, on)
	}
	end := r.hang(r.victim)
	cut(true)
	r.expectWaits("a hang", hangWait, 5*time.Second)
	end()
	plans := r.busy.pools.Rerouter("main").(*fleet.Fleet)
	for giveUp := r.w.Now() + 10*time.Second; plans.Plan().Held() < 0 && r.w.Now() < giveUp; {
		r.director.sleep(time.Millisecond)
	}
	cut(false)
	r.expectWaits("the return", returnWait, 3*time.Second)
	r.expectFalls(1)
}

// rests counts the requests for the plan once an outage has lasted for a while, and again after the return.
func (r *pacedRun) rests() {
	const rounds, during = 4, 5 * time.Second // in a second
	witness := bestFirst(r.cache, func(s *server) bool { return s != r.victim })[0]
	expectCalm := func(when string) {
		requests := map[string]int{}
		witness.OnExecute = func(id int64, args [][]byte) {
			if host, name := witness.Sender(id); strings.HasPrefix(name, peers.PlansName) && len(args) > 1 && string(args[1]) == state.NoticeKey {
				requests[host]++
			}
		}
		r.director.sleep(during)
		witness.OnExecute = nil
		for _, p := range r.present() {
			if n := requests[p.host]; n == 0 || n > rounds*int(during/time.Second)+1 {
				r.abort(fmt.Errorf("%w: %s asks for the plan %d times in %v %s", errNoise, p.host, n, during, when))
			}
		}
	}
	end := r.crash(r.victim)
	r.director.sleep(2 * time.Second)
	expectCalm("while a server is rerouted")
	end()
	r.awaitCache()
	r.director.sleep(2 * time.Second)
	expectCalm("after its return")
}

// stutter lets the victim stall again and again, each time for less than a second, with gaps of up to a length. A handshake takes 40 ms.
func (r *pacedRun) stutter(longestGap time.Duration) {
	r.w.SetRoundTrip(10 * time.Millisecond)
	for end := r.w.Now() + 20*time.Second; r.w.Now() < end; {
		stall := r.between(600*time.Millisecond, 980*time.Millisecond)
		r.victim.Loop.Stall(stall)
		r.director.sleep(stall + r.between(longestGap/5, longestGap))
	}
}

// runsASlowCommand keeps the victim busy with a command from the sidecar without a seat.
func (r *pacedRun) runsASlowCommand() {
	c := &client{s: &r.scene, address: r.busy.address(0), think: func() time.Duration { return 0 }}
	commands := [][]string{{"DBSIZE"}, {"KEYS", "none"}, nil} // the first opens the connections
	c.next = func() []string {
		args := commands[0]
		if commands = commands[1:]; slices.Contains(args, "KEYS") {
			r.victim.Loop.Stall(r.between(2*time.Second, 3500*time.Millisecond))
		}
		return args
	}
	c.done = func([]string, []byte) {}
	c.start()
	r.director.sleep(8 * time.Second)
	r.expectFalls(0)
}

// stallsUnused stalls a server for which no command waits, for less than its probes need. A hang must still take it out.
func (r *pacedRun) stallsUnused() {
	r.slot = (r.slot + 1) % len(r.cache) // countFalls follows
	unused := r.cache[r.slot]
	for range 3 {
		unused.Loop.Stall(2450 * time.Millisecond)
		r.director.sleep(r.between(6*time.Second, 7*time.Second))
	}
	r.expectFalls(0)
	r.outlast((*sidecarRun).hang, unused)
}

var (
	unusedStall  = paceScene{sidecars: 5, play: (*pacedRun).stallsUnused}
	pacedCrash   = paceScene{sidecars: 5, play: (*pacedRun).crashes}
	pacedRestart = paceScene{sidecars: 5, play: (*pacedRun).restarts}
	pacedDrain   = paceScene{sidecars: 5, play: (*pacedRun).drains}
	pacedHang    = paceScene{sidecars: 5, play: (*pacedRun).hangs}
	laterHang    = paceScene{sidecars: 3, play: (*pacedRun).stallsAndHangs}
	pacedLag     = paceScene{sidecars: 5, play: (*pacedRun).lags}
	pacedRest    = paceScene{sidecars: 5, play: (*pacedRun).rests}
	soleHang     = paceScene{play: (*pacedRun).hangs}
)

func TestCommandsOfACacheWaitNoLongerThanAFailureNeeds(t *testing.T) {
	for name, scene := range map[string]paceScene{
		"crash": pacedCrash, "restart": pacedRestart, "hang": pacedHang, "hang after stalls": laterHang, "lagging health checks": pacedLag,
		"drain":        pacedDrain,
		"stall":        {sidecars: 5, play: (*pacedRun).stalls},
		"sole crash":   {play: (*pacedRun).crashes},
		"sole restart": {play: (*pacedRun).restarts},
		"sole stall":   {play: (*pacedRun).stalls},
		"sole hang":    soleHang,
	} {
		t.Run(name, func(t *testing.T) { explore(t, costlySeeds(4, 200), scene.run) })
	}
}

func TestThirtySidecarsRerouteAsFastAsFive(t *testing.T) {
	tier.Long(t)
	for _, play := range []func(*pacedRun){(*pacedRun).crashes, (*pacedRun).restarts, (*pacedRun).hangs} {
		explore(t, tier.Seeds(3, 30), paceScene{sidecars: 30, play: play}.run)
	}
}

func TestSidecarsOnlyPollWhileTheyExpectAChange(t *testing.T) {
	explore(t, costlySeeds(2, 100), pacedRest.run)
}

func TestSlowCommandKeepsAServerInUseAlthoughOtherCommandsWait(t *testing.T) {
	for _, sidecars := range []int{0, 5} {
		explore(t, costlySeeds(4, 200), paceScene{sidecars: sidecars, play: (*pacedRun).runsASlowCommand}.run)
	}
}

func TestStallForWhichNoCommandWaitsTakesAServerOutNoSooner(t *testing.T) {
	explore(t, costlySeeds(2, 100), unusedStall.run)
}

// The first stalls come as a surprise. Then the limit follows them, and only the probes can take the server out.
func TestRepeatedStallsTakeAServerOutAtMostTwiceMoreThanProbesDo(t *testing.T) {
	for _, c := range []struct {
		sidecars   int
		longestGap time.Duration
	}{{0, 300 * time.Millisecond}, {3, 300 * time.Millisecond}, {3, 5 * time.Millisecond}} {
		var falls [2]atomic.Int64
		seeds := costlySeeds(2, 100)
		for i, edit := range []func(*config.Pool){nil, func(p *config.Pool) { p.Health.RerouteAfter = 0 }} {
			explore(t, seeds, paceScene{c.sidecars, edit, func(r *pacedRun) {
				r.stutter(c.longestGap)
				falls[i].Add(int64(r.falls))
			}}.run)
		}
		if with, without := falls[0].Load(), falls[1].Load(); with > without+2*int64(seeds) {
			t.Errorf("%+v: the server falls %d times with reroute_after, and otherwise %d times", c, with, without)
		}
	}
}
