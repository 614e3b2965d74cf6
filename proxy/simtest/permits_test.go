package simtest

import (
	"io"
	"regexp"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"ringmain/internal/state"
	"ringmain/internal/testkit/tier"
)

// explorePermits runs n seeds. least has how often things must happen in 100 runs, so that these prove something.
func explorePermits(t *testing.T, n int, play func(*permitRun) error, least map[string]int) {
	var mu sync.Mutex
	total := map[string]int{}
	explore(t, n, func(seed uint64, trace io.Writer) error {
		r, err := runPermits(seed, trace, permitMutant{}, play)
		mu.Lock()
		defer mu.Unlock()
		for what, count := range r.counts {
			total[what] += count
		}
		return err
	})
	t.Log(total)
	if _, _, replay := oneSeed(t); replay || n < 50 {
		return
	}
	for what, count := range least {
		if total[what] < count*n/100 {
			t.Errorf("%s: %d times in %d runs is too seldom to prove anything", what, total[what], n)
		}
	}
}

func TestFailedNodeOfADurableFleetDelaysNoOther(t *testing.T) {
	explorePermits(t, costlySeeds(50, 10_000), (*permitRun).outage, map[string]int{
		"values that are read": 5000, "writes to healthy nodes": 5000, "takeovers while a node is down": 20, "lost stores": 4,
	})
}

func TestProxyThatIsCutOffWithANodeNeverUsesKeysThatHaveMoved(t *testing.T) {
	explorePermits(t, costlySeeds(50, 10_000), (*permitRun).strand, map[string]int{
		"values that are read": 5000, "servers that are added": 5,
		"nodes that are given up on the operator's word": 10, "nodes that are given up by a majority": 4,
	})
}

func TestForceGivesUpANodeAsSoonAsStatusAdvisesIt(t *testing.T) {
	var early atomic.Int64
	explore(t, costlySeeds(50, 1_000), func(seed uint64, trace io.Writer) error {
		r, err := runPermits(seed, trace, permitMutant{nodes: 1}, (*permitRun).replaceAsAdvised)
		early.Add(int64(r.counts["requests before the member has the plan"]))
		return err
	})
	if _, _, replay := oneSeed(t); !replay && early.Load() == 0 {
		t.Error("no request has come before the member had the plan, so this proves nothing")
	}
}

func TestSlowCommandOnANodeOfADurableFleetGetsItsReply(t *testing.T) {
	explorePermits(t, costlySeeds(20, 2_000), (*permitRun).slowCommand, nil)
}

// permitMutant has mistakes that the checks of a permitRun must find.
type permitMutant struct {
	poolMutant
	nodes int // in the file, or 0 for any number
	// sharesPermit lets another node use the victim's permit.
	sharesPermit bool
	// skipsNode lets a change go on without a node that runs.
	skipsNode bool
	// hidesGrowth lets two nodes stand alone in the plan that announces a third.
	hidesGrowth bool
}

// mixUpPermits is called when all processes serve.
func (m permitMutant) mixUpPermits(r *permitRun) {
	victim := slices.Index(r.nodes, r.victim)
	other := (victim + 1) % len(r.nodes)
	for _, p := range r.processes {
		if options := p.pool().Options; m.sharesPermit {
			options[other].Permit = options[victim].Permit
		}
	}
}

// notice returns the text that servers keep for a plan.
func (m permitMutant) notice(text []byte) []byte {
	p, err := state.DecodePlan(string(text))
	if !m.hidesGrowth || err != nil || !p.Moves() || len(p.Change.Next) <= len(p.Servers) {
		return text
	}
	p.Change = nil
	return []byte(p.Encode())
}

func TestMistakesWithThePermitsOfNodesAreCaught(t *testing.T) {
	tier.Long(t)
	isOldValue := regexp.MustCompile(` reads | finds nothing`).MatchString
	isDelay := regexp.MustCompile(errDelayed.Error()).MatchString
	unbounded := poolMutant{ignoresPermits: true}
	for name, test := range map[string]struct {
		mutant  permitMutant
		play    func(*permitRun) error
		isFound func(string) bool
	}{
		"one permit for two nodes":        {permitMutant{nodes: 2, sharesPermit: true}, (*permitRun).outage, isDelay},
		"a change skips one of two nodes": {permitMutant{nodes: 2, skipsNode: true}, (*permitRun).strand, isOldValue},
		"two nodes forget the third":      {permitMutant{nodes: 2, hidesGrowth: true}, (*permitRun).strand, isOldValue},
		"three nodes need no majority":    {permitMutant{nodes: 3, poolMutant: unbounded}, (*permitRun).strand, isOldValue},
	} {
		seed, err := firstFailure(200, func(seed uint64, trace io.Writer) error {
			_, err := runPermits(seed, trace, test.mutant, test.play)
			return err
		})
		if err == nil || !test.isFound(err.Error()) {
			t.Errorf("%s: the result is %v", name, err)
		}
		t.Logf("%s: seed %d: %.200v", name, seed, err)
	}
}
