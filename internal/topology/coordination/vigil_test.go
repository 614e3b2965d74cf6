package coordination

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"ringmain/internal/peers"
	"ringmain/internal/state"
	"ringmain/internal/testkit/tier"
)

// A lull is a simulation of a fleet whose servers fall silent, on a clock that matters. Each proxy has a real Follower and Vigil.
// The first three proxies are members and vote, and the first one is the coordinator. The last one only follows.
type lull struct {
	rng     *rand.Rand
	mutant  string
	now     time.Duration
	plan    state.Plan
	notice  string
	servers []*lullServer
	proxies []*lullProxy
	lag     time.Duration // of the votes, on their way through the store
}

const (
	lullPermit = time.Second
	lullRound  = lullPermit / 4
	lullStep   = lullRound / 5
	lullSlow   = 30 * time.Second
	// lullBegins is when the first server falls silent, and lullFall how long health checks need to notice that.
	lullBegins = 10 * time.Second
	lullFall   = 3 * time.Second
	never      = time.Duration(1 << 62)
)

// span is a period of time, without its end.
type span struct{ from, to time.Duration }

func (s span) has(t time.Duration) bool { return s.from <= t && t < s.to }

type lullServer struct {
	silent  span
	crashes time.Duration
	// names has the name of each proxy's connection, and used the time of its last command.
	names [4]string
	used  [4]time.Duration
}

type lullProxy struct {
	follower *Follower
	vigil    *Vigil
	phase    time.Duration // of its rounds
	freezes  time.Duration
	hold     time.Duration // how long its health checks need to notice that a server answers again
	redial   time.Duration // how long it needs to reconnect
	pending  map[int]span  // its slow commands, by server
	voted    map[int]span
}

func newLull(seed uint64, mutant string) *lull {
	l := &lull{rng: rand.New(rand.NewPCG(seed, 3)), mutant: mutant, plan: state.Plan{Fleet: "f", Epoch: 1, Placement: state.Hashing{}.Placement(refugeDatabase)}}
	for i := range 3 + 2*l.rng.IntN(2) {
		l.plan.Servers = append(l.plan.Servers, state.Planned{Listed: state.Listed{Name: fleetName(i), Address: fleetName(i), Weight: 1}})
		l.servers = append(l.servers, &lullServer{crashes: never})
	}
	l.notice = notice("r", l.plan)
	for range 4 {
		l.proxies = append(l.proxies, &lullProxy{
			follower: NewFollower(state.Hashing{}, refugeDatabase, lullPermit), vigil: NewVigil(lullPermit, false), phase: l.upTo(lullRound), freezes: never,
			hold: time.Second + l.upTo(time.Minute), redial: l.upTo(2 * lullRound), pending: map[int]span{}, voted: map[int]span{},
		})
	}
	return l
}

// upTo returns a random number of steps, less than d in all.
func (l *lull) upTo(d time.Duration) time.Duration {
	return time.Duration(l.rng.Int64N(int64(d/lullStep))) * lullStep
}

// run calls check after each step from lullBegins on, and returns its first complaint.
func (l *lull) run(lasts time.Duration, check func() string) string {
	for l.now = lullBegins / 2; l.now < lullBegins+lasts; l.now += lullStep {
		for i, p := range l.proxies {
			if l.now < p.freezes && l.now%lullRound == p.phase {
				l.round(i, p)
			}
		}
		if l.now < lullBegins {
			continue
		}
		if complaint := check(); complaint != "" {
			return fmt.Sprintf("after %v: %s", l.now-lullBegins, complaint)
		}
	}
	return ""
}

// round ends a proxy's round of requests, and begins the next one.
func (l *lull) round(proxy int, p *lullProxy) {
	v := p.vigil
	v.Update(&l.plan, p.follower.Until(), l.now, lullSlow, func(slot int) time.Duration {
		if p.pending[slot].has(l.now) {
			return 2 * lullSlow
		}
		return 0
	})
	l.mutate(p)
	if address := v.Witness(proxy == 0, l.now < p.follower.Until(), l.now); address != "" {
		if s := l.servers[state.Find(l.plan.List(), address)]; !s.silent.has(l.now) {
			v.ReadClaims(l.clientList(s), l.now)
		}
	}
	name := v.ConnName()
	for i, s := range l.servers {
		switch address := fleetName(i); {
		case l.now >= s.crashes:
			v.Heard(address, true, l.now)
		case !(span{s.silent.from, s.silent.to + p.redial}).has(l.now):
			s.names[proxy], s.used[proxy] = name, l.now
			v.Heard(address, false, l.now)
			p.follower.Observe(address, l.now, "r", l.notice)
		}
		down := span{s.silent.from + lullFall, s.silent.to + p.hold}
		findsDown := s.silent.has(down.from) && down.has(l.now) && !p.pending[i].has(down.from) || l.now >= s.crashes
		if vote, had := p.voted[i]; findsDown && !v.Refutes(i, l.now) {
			if !had || vote.to < l.now {
				vote.from = l.now
			}
			p.voted[i] = span{vote.from, l.now + lullRound}
		}
	}
}

// mutate breaks a rule of the Vigil.
func (l *lull) mutate(p *lullProxy) {
	for i := range p.vigil.servers {
		switch s := &p.vigil.servers[i]; l.mutant {
		case "no claims":
			s.claimed = false
		case "claims end with their command":
			s.claimed = s.claimed && p.pending[i].has(l.now)
		case "late commands claim":
			s.missed = 0
		case "excuses end with the silence":
			if !p.vigil.silent(s, l.now) {
				s.excused = 0
			}
		case "the coordinator does not wait for a majority":
			p.vigil.outvoted, p.vigil.readClaims = 0, l.now
		case "commands always wait":
			p.vigil.hopeful = never
		}
	}
}

func (l *lull) clientList(s *lullServer) string {
	var list strings.Builder
	for id, name := range s.names {
		idle := (l.now - s.used[id]) / time.Second
		if l.mutant == "claims of frozen proxies count" {
			idle = 0
		}
		fmt.Fprintf(&list, "id=%d name=%s idle=%d db=15\n", id, name, idle)
	}
	return list.String()
}

// takesOut reports whether the coordinator would take a server out now.
func (l *lull) takesOut(server int) bool {
	votes := 0
	for _, p := range l.proxies[:3] {
		if p.voted[server].has(l.now - l.lag) {
			votes++
		}
	}
	return votes >= 2 && !l.proxies[0].vigil.Excuses(server, l.now)
}

// refuses reports whether a proxy fails the commands for all servers.
func (l *lull) refuses(p *lullProxy) bool {
	return l.now >= p.follower.Until() && l.now >= p.vigil.Patience()
}

// slowCommands lets one proxy keep some or all servers busy. Sometimes, a command of another proxy follows without a gap.
func (l *lull) slowCommands() string {
	l.lag = l.upTo(4 * time.Second)
	first, second := l.proxies[l.rng.IntN(4)], l.proxies[l.rng.IntN(4)]
	busy := l.rng.Perm(len(l.servers))[:1+l.rng.IntN(len(l.servers))]
	for _, i := range busy {
		command := span{lullBegins, lullBegins + 2*time.Second + l.upTo(10*time.Second)}
		first.pending[i], l.servers[i].silent = command, command
		if first != second && l.rng.IntN(3) == 0 {
			l.servers[i].silent.to += l.upTo(10 * time.Second)
			second.pending[i] = span{command.to - lullRound, l.servers[i].silent.to}
		}
	}
	return l.run(lullSlow, func() string {
		switch i := slices.IndexFunc(busy, l.takesOut); {
		case i >= 0:
			return fmt.Sprintf("server %d is taken out", busy[i])
		case len(busy) < len(l.servers) && slices.ContainsFunc(l.proxies, l.refuses):
			return "the keys of an idle server fail"
		}
		return ""
	})
}

// failure lets a server hang, alone or next to a slow command that must not hide this for long.
func (l *lull) failure() string {
	s, follower, within := l.servers[0], l.proxies[3], lullFall+2*lullRound
	s.silent = span{lullBegins, never / 2}
	switch ends := lullBegins + lullFall + l.upTo(3*time.Second); l.rng.IntN(4) {
	case 0: // the command comes too late to be the cause
		follower.pending[0] = span{lullBegins + 5*lullRound, never}
	case 1:
		follower.pending[0], s.crashes, within = s.silent, ends, ends-lullBegins+2*lullRound
	case 2:
		follower.pending[0], follower.freezes, within = s.silent, ends, ends-lullBegins+6*time.Second
	}
	if l.run(within, func() string { return map[bool]string{true: "out"}[l.takesOut(0)] }) == "" {
		return fmt.Sprintf("after %v, a failed server is still in use", within)
	}
	return ""
}

// lostMajority lets most servers hang.
func (l *lull) lostMajority() string {
	for _, s := range l.servers[:Majority(len(l.servers))] {
		s.silent = span{lullBegins, never / 2}
	}
	return l.run(lullFall, func() string {
		if l.now >= lullBegins+2*lullPermit && slices.ContainsFunc(l.proxies, func(p *lullProxy) bool { return !l.refuses(p) }) {
			return "commands wait for servers that hang"
		}
		return ""
	})
}

// runLull returns what has gone wrong in a lull, or "".
func runLull(seed uint64, mutant string) string {
	l := newLull(seed, mutant)
	return []func() string{l.slowCommands, l.slowCommands, l.failure, l.lostMajority}[seed%4]()
}

func TestBusyServersAreWaitedForAndFailedOnesAreNot(t *testing.T) {
	for i := range uint64(tier.Seeds(400, 20_000)) {
		seed := tier.FirstSeed(t) + i
		if wrong := runLull(seed, ""); wrong != "" {
			t.Fatalf("seed %d: %s", seed, wrong)
		}
	}
}

func TestEveryMutantOfTheVigilIsCaught(t *testing.T) {
	for _, mutant := range []string{
		"no claims", "claims end with their command", "late commands claim", "claims of frozen proxies count",
		"excuses end with the silence", "the coordinator does not wait for a majority", "commands always wait",
	} {
		caught := false
		for seed := uint64(0); seed < 1000 && !caught; seed++ {
			caught = runLull(seed, mutant) != ""
		}
		if !caught {
			t.Errorf("%s: not caught", mutant)
		}
	}
}

func TestInvalidClaimsAreIgnored(t *testing.T) {
	v, plan := NewVigil(lullPermit, false), &state.Plan{Servers: three()}
	none := func(int) time.Duration { return 0 }
	v.Update(plan, 0, time.Minute, lullSlow, none)
	now := time.Minute + 2*lullFall
	v.ReadClaims("id=1 name="+peers.ClaimPrefix+"-1,255,99999999999,x,,1 idle=0\nid=2 name=other lib-name="+peers.ClaimPrefix+"0,0 idle=0\n", now)
	if got := [3]bool{v.Excuses(0, now), v.Excuses(1, now), v.Excuses(state.MaxSlots, now)}; got != [3]bool{false, true, false} {
		t.Errorf("excused: %v", got)
	}
}

func TestCommandsWaitNoLongerThanASlowCommandIfClaimsAreAssumed(t *testing.T) {
	v := NewVigil(lullPermit, false)
	v.Update(&state.Plan{Servers: three()}, 0, time.Minute, lullSlow, func(int) time.Duration { return 0 })
	for _, silence := range []time.Duration{lullSlow / 2, 2 * lullSlow} {
		now := time.Minute + silence
		if v.AssumeClaims(now); now < v.Patience() != (silence < lullSlow) {
			t.Errorf("after a silence of %v, commands wait for %v", silence, v.Patience()-now)
		}
	}
}
