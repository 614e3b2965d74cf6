package simtest

import (
	"slices"
	"testing"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/ioloop/sim"
)

// The scenes in this file have silences that must not cost a server its keys.

// stallsBriefly has the first stall of a calm cache at any moment of a round, and then more.
func (r *pacedRun) stallsBriefly() {
	for range 10 {
		r.victim.Loop.Stall(300 * time.Millisecond)
		r.director.sleep(300*time.Millisecond + r.between(10*time.Millisecond, time.Second))
	}
}

// isDistant has servers at 150 ms, which drop their connections from time to time.
func (r *pacedRun) isDistant() {
	r.w.SetRoundTrip(time.Millisecond)
	distant := pickOne(r.sidecarRun, [][]*server{{r.victim}, r.cache})
	for _, p := range r.present() {
		for _, host := range distant {
			r.w.Slow(p.host, host.Loop.Host(), 150)
			r.w.Slow(host.Loop.Host(), p.host, 150)
		}
	}
	for range 3 {
		r.director.sleep(r.between(3*time.Second, 4*time.Second))
		for _, p := range r.present() {
			r.w.Reset(p.host, r.victim.Loop.Host())
		}
	}
}

// runsUnknownScripts has one that ends about when the votes arrive, or that lasts for 3 s.
func (r *pacedRun) runsUnknownScripts() {
	p, lasts := r.anySidecar(), pickOne(r.sidecarRun, []time.Duration{3 * time.Second, r.between(350*time.Millisecond, 700*time.Millisecond)})
	script := r.script(4)
	r.victim.Cost = func(args [][]byte) time.Duration {
		if slices.ContainsFunc(args, func(arg []byte) bool { return string(arg) == script[3] }) {
			return lasts
		}
		return 0
	}
	r.sendFrom(p, true, script)
	r.director.sleep(lasts)
}

// isSaturated lets the turns of some servers grow to a second.
func (r *pacedRun) isSaturated() {
	loaded := pickOne(r.sidecarRun, [][]*server{{r.victim}, r.cache})
	for turn := 50 * time.Millisecond; turn < time.Second; turn += turn / 20 {
		for _, host := range loaded {
			host.Loop.Stall(r.between(turn*3/4, turn))
		}
		r.director.sleep(turn + 20*time.Millisecond)
	}
}

// starves lets a proxy stand still, and the victim for a moment as that ends.
func (r *pacedRun) starves() {
	for range 3 {
		lasts, p := r.between(400*time.Millisecond, 900*time.Millisecond), pickOne(r.sidecarRun, r.present())
		p.freeze(lasts, pickOne(r.sidecarRun, [][]*sim.Loop{p.allLoops(), p.loops, {p.control}})...)
		r.director.sleep(lasts - r.between(0, 200*time.Millisecond))
		r.victim.Loop.Stall(250 * time.Millisecond)
		r.director.sleep(r.between(time.Second, 3*time.Second))
	}
}

// isCutOff is about a member whose commands wait. A sole proxy that cannot connect has nobody to outvote it.
func (r *pacedRun) isCutOff() {
	r.mayFail = true
	for _, servers := range [][]*server{r.cache, {r.victim}} {
		r.busy.cut(r.between(400*time.Millisecond, 2500*time.Millisecond), servers...)
		r.director.sleep(6 * time.Second)
	}
}

func TestSilenceThatIsNoHangReroutesNoServer(t *testing.T) {
	try := func(name string, sidecars int, play func(*pacedRun)) {
		t.Run(name, func(t *testing.T) {
			explore(t, costlySeeds(2, 200), excuseScene(sidecars, func(r *pacedRun) {
				r.watchAllServers()
				play(r)
				r.director.sleep(2 * time.Second)
			}).run)
		})
	}
	for name, play := range map[string]func(*pacedRun){
		"short stalls": (*pacedRun).stallsBriefly, "distance": (*pacedRun).isDistant, "unknown scripts": (*pacedRun).runsUnknownScripts,
		"saturation": (*pacedRun).isSaturated, "a starved proxy": (*pacedRun).starves,
	} {
		try(name, 5, play)
		try("sole, "+name, 0, play)
	}
	try("a proxy that is cut off", 3, (*pacedRun).isCutOff)
}

// watchAllServers ends the run if any server goes out.
func (r *pacedRun) watchAllServers() {
	r.watch(func() {
		for slot := range r.cache {
			if !r.busy.pools.Status("main", slot).InUse {
				r.abort(errNeedlessFall)
			}
		}
	})
}

func TestStallsThatRepeatThemselvesAreOnlyReroutedTwice(t *testing.T) {
	for _, sidecars := range []int{0, 3} {
		explore(t, costlySeeds(2, 100), paceScene{sidecars: sidecars, play: func(r *pacedRun) {
			for range 5 {
				r.victim.Loop.Stall(700 * time.Millisecond)
				r.director.sleep(r.between(6*time.Second, 7*time.Second))
			}
			r.expectFalls(2)
		}}.run)
	}
}

func TestLongerRequestTimeoutDelaysNoReroute(t *testing.T) {
	for _, sidecars := range []int{0, 3} {
		explore(t, costlySeeds(2, 100), paceScene{sidecars, func(p *config.Pool) { p.Timeouts.Request = 4 * config.Second }, (*pacedRun).hangs}.run)
	}
}

func TestOnlyProbesTakeAServerOutWithoutRerouteAfter(t *testing.T) {
	for _, sidecars := range []int{0, 3} {
		explore(t, costlySeeds(2, 100), paceScene{sidecars, func(p *config.Pool) { p.Health.RerouteAfter = 0 }, func(r *pacedRun) {
			r.victim.Loop.Stall(1500 * time.Millisecond)
			r.expectWaits("a stall", 1600*time.Millisecond, 5*time.Second)
			r.expectFalls(0)
			end := r.hang(r.victim)
			r.expectWaits("a hang", 4*time.Second, 5*time.Second)
			end()
		}}.run)
	}
}
