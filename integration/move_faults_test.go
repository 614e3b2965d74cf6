package integration

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"ringmain/internal/move"
	"ringmain/internal/testkit/ledger"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// troubledMoves changes the servers of a pool again and again. At a chosen step of each move, it kills, freezes or cuts off a party.
type troubledMoves struct {
	*managedPool
	rng     *rand.Rand
	raft    *raftMembers // nil for a sole proxy
	servers []*redistest.Server
	links   []*redistest.Relay // to the servers
	load    *ledger.Load
	counts  map[string]int
}

var (
	troubledSteps   = []move.Phase{move.Preparing, move.Copying, move.Switching, move.Securing, move.Sweeping}
	troubledParties = []string{"source", "destination", "copier", "store"}
	troubles        = []string{"killed", "frozen", "cut off"}
)

func TestNothingIsLostWhenThePartiesOfAMoveFail(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	lasts, fleets := 15*time.Second, []bool{false}
	if torture() {
		lasts, fleets = 10*time.Minute, []bool{false, true}
	}
	for _, shared := range fleets {
		t.Run(map[bool]string{false: "sole", true: "fleet"}[shared], func(t *testing.T) {
			t.Parallel()
			inBothModes(t, func(t *testing.T, mode string) { startTroubledMoves(t, mode, shared).repeat(lasts) })
		})
	}
}

// troubledSettings let failures be noticed soon, and make each step of a move last long enough to be hit.
var troubledSettings = []string{"timeouts: {request: 1s, connect: 1s, slow: 2s}", "health: {interval: 200ms, timeout: 1s, hold: 200ms, hold_max: 400ms}", "moves: {rate: 500, max_pause: 1s}"}

func startTroubledMoves(t *testing.T, mode string, shared bool) *troubledMoves {
	t.Helper()
	m := &troubledMoves{rng: ledger.Random(tier.FirstSeed(t), 0), servers: startRedis(t, 4, durable...), counts: map[string]int{}}
	for _, s := range m.servers {
		m.links = append(m.links, redistest.StartRelay(t, s.Addr()))
	}
	roles := []option{soleProxy}
	if shared {
		m.raft = newRaftMembers(t, 3)
		roles = []option{m.raft.inFleet, m.raft.inFleet, m.raft.inFleet, inFleet(nil)}
	}
	m.managedPool = startManaged(t, mode, roles, m.nodes(3), troubledSettings)
	m.load = loadThrough(t, m.proxies)
	return m
}

func (m *troubledMoves) nodes(n int) (list []string) {
	for i, link := range m.links[:n] {
		list = append(list, nodeAt(nodeName(i), link, 1))
	}
	return list
}

// repeat adds and removes the fourth server until the time is up.
func (m *troubledMoves) repeat(lasts time.Duration) {
	t := m.t
	var plans [][3]int
	for i := range len(troubledSteps) * len(troubledParties) * len(troubles) {
		plans = append(plans, [3]int{i % len(troubledSteps), i / len(troubledSteps) % len(troubledParties), i / len(troubledSteps) / len(troubledParties)})
	}
	plans = slices.DeleteFunc(plans, func(p [3]int) bool {
		return troubledParties[p[1]] == "store" && m.raft == nil || troubledSteps[p[0]] == move.Securing && m.mode == cachePool
	})
	m.rng.Shuffle(len(plans), func(i, k int) { plans[i], plans[k] = plans[k], plans[i] })
	m.load.Begin()
	for round, end := 0, time.Now().Add(lasts); time.Now().Before(end) && !t.Failed(); round++ {
		plan, nodes := plans[round%len(plans)], m.nodes(4-round%2)
		step, party, trouble := troubledSteps[plan[0]], troubledParties[plan[1]], troubles[plan[2]]
		if m.mode == cachePool && round%2 == 0 { // a server that was out when it left has kept its keys
			execute(t, m.servers[3], "FLUSHALL")
		}
		began := time.Now()
		m.write(nodes, troubledSettings...)
		for _, d := range m.proxies {
			d.hangUp()
		}
		copier := m.awaitStep(step, began)
		victim := m.rng.IntN(3)
		if (party == "destination") == (round%2 == 0) {
			victim = 3
		}
		m.cause(trouble, party, copier, victim)
		m.counts[fmt.Sprint(step)]++
		m.counts[party+" "+trouble]++
		t.Logf("round %d: %s %s while %s", round, party, trouble, step)
		m.recover(nodes)
	}
	m.load.End()
	succeed(t, m.load.Read(testTimeout))
	checkLedger(t, m.load)
	t.Log(m.counts)
	if n := m.load.Forgotten.Load(); n > 0 && m.mode == durablePool {
		t.Errorf("%d reads found a key missing", n)
	}
	eventually(t, "each key is stored once", func() bool {
		listed, _ := m.serversOf("main")
		keys := keysOnServers(t, m.servers[:len(listed)], 0)
		return len(slices.Compact(slices.Clone(keys))) == len(keys)
	})
}

// awaitStep waits until a move that has begun after a time has reached a step, or a later one. It returns the proxy that copies.
func (m *troubledMoves) awaitStep(step move.Phase, after time.Time) (copier *deployed) {
	eventuallyWithin(m.t, 4*testTimeout, "the move reaches the step "+string(step), func() bool {
		for _, copier = range m.proxies[:min(3, len(m.proxies))] {
			state := copier.http.poolState(m.t)
			if s := state.Move; s != nil && s.Since.After(after) && (m.raft == nil || state.View.Decides) {
				return !s.Active() || slices.Index(troubledSteps, s.Phase) >= slices.Index(troubledSteps, step)
			}
		}
		return false
	})
	return copier
}

// cause causes a trouble, and returns when it is over. victim is the index of a server.
func (m *troubledMoves) cause(trouble, party string, copier *deployed, victim int) {
	processes, links := m.servers[victim:victim+1], m.links[victim:victim+1]
	switch party {
	case "copier":
		processes, links = []*redistest.Server{copier.Server}, m.links
	case "store": // the two other members
		processes, links = nil, m.raft.links
		for _, d := range slices.DeleteFunc(slices.Clone(m.proxies[:3]), func(d *deployed) bool { return d == copier }) {
			processes = append(processes, d.Server)
		}
	}
	var ends []func() error
	for _, p := range processes {
		switch trouble {
		case "killed":
			p.Kill()
			ends = append(ends, p.Restart)
		case "frozen":
			succeed(m.t, p.Stop())
			ends = append(ends, p.Continue)
		}
	}
	for _, link := range links {
		if trouble == "cut off" {
			link.Down()
			ends = append(ends, link.Up)
		}
	}
	<-time.After(time.Duration(m.rng.IntN(3000)) * time.Millisecond) // the length of the outage
	for _, end := range ends {
		succeed(m.t, end())
	}
}

// recover plays the operator until all proxies use the nodes.
func (m *troubledMoves) recover(nodes []string) {
	m.t.Helper()
	var out string
	reached := happens(6*testTimeout, func() bool {
		out, _ = m.run("reload")
		state, _ := m.run("servers", "main")
		out += state
		list, _ := m.serversOf("main")
		slices.Sort(list)
		return slices.Equal(list, nodes) && strings.Count(state, " up ") == len(nodes) && !m.http.poolState(m.t).Move.Active()
	})
	if !reached {
		m.t.Fatalf("the pool does not recover:\n%s", out)
	}
	m.awaitServing()
}
