package simtest

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"testing"
	"time"

	"ringmain/internal/state"
	"ringmain/internal/testkit/tier"
)

// This file checks what applications notice of a failing server, in simulated time and on calm machines. Unlike in
// sidecar_pace_test.go, all sidecars have applications, with writes and pipelines.

var errNoticed = errors.New("a command to the cache fails")

// outageScene is a fault of a calm fleet whose applications only get, set and delete.
type outageScene struct {
	name    string
	longest time.Duration // of any command
	mayFail bool
	// play begins with all in order. What happens before a call of measure does not count.
	play func(r *sidecarRun, host *server)
}

// measure forgets how earlier commands were served.
func (r *sidecarRun) measure() { r.service = cacheService{since: r.w.Now()} }

// awaitReroute waits until all sidecars have used the refuges for a moment.
func (r *sidecarRun) awaitReroute(host *server) {
	r.awaitAll(func(p *sidecar) bool { return p.pools.Status("main", slices.Index(r.cache, host)).Rerouted }, "does not reroute")
	r.director.sleep(500 * time.Millisecond)
}

// outlast ends a fault once the keys are rerouted, and does not count the return.
func (r *sidecarRun) outlast(fault serverFault, host *server) {
	end := fault(r, host)
	r.awaitReroute(host)
	defer func(seen cacheService) { r.service = seen }(r.service)
	end()
	r.awaitCache()
}

func (r *sidecarRun) restartQuickly(host *server) {
	restart := r.crash(host)
	r.director.sleep(r.between(0, 500*time.Millisecond))
	if restart(); r.w.Rand().IntN(2) == 0 {
		host.Load(r.between(0, time.Second))
	}
	r.awaitCache()
}

func restartInTurn(pause time.Duration) func(*sidecarRun, *server) {
	return func(r *sidecarRun, _ *server) {
		for _, host := range r.cache {
			r.restartQuickly(host)
			r.director.sleep(pause + r.between(0, 500*time.Millisecond))
		}
	}
}

// comeBack only counts the return after a fault.
func comeBack(fault serverFault) func(*sidecarRun, *server) {
	return func(r *sidecarRun, host *server) {
		end := fault(r, host)
		r.awaitReroute(host)
		r.director.sleep(r.between(0, 3*time.Second))
		r.measure()
		end()
		r.awaitCache()
	}
}

// crashAfter lets a server crash soon after something has happened to a sidecar.
func crashAfter(isCoordinator bool, harm func(*sidecar)) func(*sidecarRun, *server) {
	return func(r *sidecarRun, host *server) {
		harm(pickOne(r, slices.DeleteFunc(r.serving(), func(p *sidecar) bool { return p.fleet().View().Decides != isCoordinator })))
		r.director.sleep(r.between(0, 500*time.Millisecond))
		r.outlast((*sidecarRun).crash, host)
	}
}

func freezeSidecar(p *sidecar) { p.freeze(6*time.Second, p.allLoops()...) }

// crashBeside lets a server crash while others are down. It only counts the commands after the fleet has had time to know that.
func crashBeside(others func(r *sidecarRun, host *server) []*server) func(*sidecarRun, *server) {
	return func(r *sidecarRun, host *server) {
		r.settled = false // locks may fail, too
		var restarts []func()
		for _, other := range append(others(r, host), host) {
			restarts = append(restarts, r.crash(other))
			r.director.sleep(r.between(0, 2*time.Second))
		}
		r.director.sleep(5 * time.Second)
		r.measure()
		r.director.sleep(2 * time.Second)
		defer func(seen cacheService) { r.service = seen }(r.service)
		for _, restart := range restarts {
			restart()
		}
		r.awaitCache()
	}
}

// returnKillsCoordinators lets each coordinator die in the middle of a server's return, for longer than commands may wait.
func returnKillsCoordinators(r *sidecarRun, host *server) {
	r.startFleet(7) // so that some outlive the scene
	restart := r.crash(host)
	r.awaitReroute(host)
	until := r.w.Now() + 14*time.Second
	r.planned = func(plan *state.Plan) {
		for _, p := range r.serving() {
			if plan.Held() >= 0 && p.fleet().View().Decides && r.w.Now() < until {
				r.chaos.After(0, p.kill)
			}
		}
	}
	restart()
	r.awaitCache()
}

const noWait = 50 * time.Millisecond

var outageScenes = []outageScene{
	{name: "a crash", longest: 700 * time.Millisecond, play: func(r *sidecarRun, host *server) { r.outlast((*sidecarRun).crash, host) }},
	{name: "a restart", longest: 700 * time.Millisecond, play: (*sidecarRun).restartQuickly},
	{name: "a stall", longest: time.Second, play: func(r *sidecarRun, host *server) {
		end := r.hang(host)
		r.director.sleep(1500 * time.Millisecond)
		end()
		r.director.sleep(time.Second)
		r.awaitCache()
	}},
	{name: "a hang", longest: time.Second, play: func(r *sidecarRun, host *server) { r.outlast((*sidecarRun).hang, host) }},
	{name: "a hang of any length", longest: time.Second, play: func(r *sidecarRun, host *server) {
		end := r.hang(host)
		r.director.sleep(r.between(0, 3500*time.Millisecond))
		end()
		r.director.sleep(time.Second)
		r.awaitCache()
	}},
	{name: "a cut from one sidecar", longest: 4 * time.Second, play: func(r *sidecarRun, host *server) {
		pickOne(r, r.serving()).cut(2500*time.Millisecond, host)
		r.director.sleep(4 * time.Second)
	}},
	{name: "a lasting cut from one sidecar", longest: 12 * time.Second, mayFail: true, play: func(r *sidecarRun, host *server) {
		pickOne(r, r.serving()).cut(15*time.Second, host)
		r.director.sleep(16 * time.Second)
	}},
	{name: "a return after a crash", longest: 500 * time.Millisecond, play: comeBack((*sidecarRun).crash)},
	{name: "a return after a hang", longest: 500 * time.Millisecond, play: comeBack((*sidecarRun).hang)},
	{name: "a rolling restart", longest: 700 * time.Millisecond, play: restartInTurn(time.Second)},
	{name: "a rolling restart that leaves rosters no time to age", longest: 1500 * time.Millisecond, play: restartInTurn(0)},
	{name: "a crash beside a dead sidecar", longest: 2 * time.Second, play: crashAfter(false, (*sidecar).kill)},
	{name: "a crash beside a frozen sidecar", longest: 2 * time.Second, play: crashAfter(false, freezeSidecar)},
	{name: "a crash beside a dead coordinator", longest: 6 * time.Second, play: crashAfter(true, (*sidecar).kill)},
	{name: "a crash beside a frozen coordinator", longest: 6 * time.Second, play: crashAfter(true, freezeSidecar)},
	{name: "a return that kills coordinators", longest: 11 * time.Second, mayFail: true, play: returnKillsCoordinators},
	{name: "a second dead server", longest: noWait, mayFail: true, play: crashBeside(func(r *sidecarRun, host *server) []*server {
		return []*server{r.cache[(slices.Index(r.cache, host)+1)%len(r.cache)]}
	})},
	{name: "a crash without a store", longest: noWait, mayFail: true, play: crashBeside(func(r *sidecarRun, _ *server) []*server {
		return slices.Clone(r.quorum[:2])
	})},
}

// run also returns the longest wait.
func (s outageScene) run(seed uint64, trace io.Writer) (longest time.Duration, err error) {
	_, err = runSidecars(seed, trace, nil, func(r *sidecarRun) {
		r.audit.SetPlain()
		r.pause = 60 * time.Millisecond
		r.startFleet(3 + r.w.Rand().IntN(3))
		r.awaitSettled()
		r.awaitMembers()
		r.director.sleep(r.between(2*time.Second, 3*time.Second))
		for _, host := range r.cache {
			host.saved = host.Snapshot()
		}
		r.measure()
		host := pickOne(r, r.cache)
		r.leaveWritesUnderWay(host)
		s.play(r, host)
		seen := r.service
		switch longest = seen.longest; {
		case seen.failures > 0 && !s.mayFail:
			r.abort(fmt.Errorf("%w, %d times: %s", errNoticed, seen.failures, seen.failure))
		case seen.failures == 0 && s.mayFail:
			r.abort(errors.New("no command fails, so the scene proves nothing"))
		case longest > s.longest:
			r.abort(fmt.Errorf("%w: %s", errLongWait, seen.slowest))
		}
	})
	return longest, err
}

// outageRun returns the run of one of outageScenes.
func outageRun(name string) func(uint64, io.Writer) error {
	s := outageScenes[slices.IndexFunc(outageScenes, func(s outageScene) bool { return s.name == name })]
	return func(seed uint64, trace io.Writer) error { return errorOf(s.run(seed, trace)) }
}

func TestApplicationsOfSidecarsOnlyWaitBrieflyForAFailingServer(t *testing.T) {
	tier.Long(t)
	for _, s := range outageScenes {
		t.Run(s.name, func(t *testing.T) {
			var mu sync.Mutex
			var waits []time.Duration
			explore(t, tier.Seeds(3, 200), func(seed uint64, trace io.Writer) error {
				longest, err := s.run(seed, trace)
				mu.Lock()
				defer mu.Unlock()
				waits = append(waits, longest.Round(time.Millisecond))
				return err
			})
			slices.Sort(waits)
			t.Logf("the longest wait of a run is %v in the median, and at most %v", waits[len(waits)/2], waits[len(waits)-1])
		})
	}
}
