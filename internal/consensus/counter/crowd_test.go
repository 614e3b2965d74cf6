package counter

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"ringmain/internal/consensus/misfit"
	"ringmain/internal/consensus/voting"
)

// crowd simulates proxies that share three servers without faults. Each message takes half of its proxy's round trip, and up to a tenth
// more. An answer takes another tenth if the server has written something.
type crowd struct {
	*reliableServers
	t       *testing.T
	clock   *eventClock
	rng     *rand.Rand
	proxies []*crowdProxy
	numbers map[string]bool // the replies to INCR so far
	jitter  time.Duration   // the average of a further delay of each message, as on a busy machine
}

// crowdProxy is one of the proxies of a crowd, with the outcomes of its commands.
type crowdProxy struct {
	*crowd
	engine    *Engine
	roundTrip time.Duration
	wallAhead time.Duration
	took      []time.Duration // by each command that has succeeded
	failures  []string
}

// newCrowd returns a crowd with one proxy for each round trip.
func newCrowd(t *testing.T, roundTrips ...time.Duration) *crowd {
	c := &crowd{reliableServers: newReliableServers(3), t: t, clock: &eventClock{}, rng: rand.New(rand.NewPCG(1, 2)), numbers: map[string]bool{}}
	for i, roundTrip := range roundTrips {
		p := &crowdProxy{crowd: c, roundTrip: roundTrip}
		settings := Settings{
			Patterns:    []Pattern{{Name: "counters[0]", Deadline: 2 * time.Second, MaxBatch: 4096}},
			NodeTimeout: 400 * time.Millisecond, AtEnd: func(f func()) { c.clock.After(0, f) },
		}
		p.engine = New(settings, p, p, rand.New(rand.NewPCG(uint64(i), 3)), c.rng.Uint64()|1)
		c.proxies = append(c.proxies, p)
	}
	return c
}

// Now and After implement voting.Clock.
func (p *crowdProxy) Now() voting.Instant {
	return voting.Instant{Monotonic: p.clock.now, Wall: p.clock.now + p.wallAhead}
}

func (p *crowdProxy) After(d time.Duration, f func()) voting.Timer { return p.clock.After(d, f) }

// Call implements voting.Servers.
func (p *crowdProxy) Call(c voting.Call, done func(voting.Answer)) {
	if why := p.barred[c.Server]; why != "" {
		done(voting.Answer{Outcome: voting.NotDone, Reason: why})
		return
	}
	way := func() time.Duration {
		d := p.roundTrip/2 + time.Duration(p.rng.Int64N(int64(p.roundTrip/20)))
		if p.jitter > 0 {
			d += time.Duration(p.rng.ExpFloat64() * float64(p.jitter))
		}
		return d
	}
	p.clock.After(way(), func() {
		before := p.acceptors[c.Server].Keys[c.Keys[0]]
		p.reliableServers.Call(c, func(a voting.Answer) {
			back := way()
			if p.acceptors[c.Server].Keys[c.Keys[0]] != before {
				back += p.roundTrip / 10
			}
			p.clock.After(back, func() { done(a) })
		})
	})
}

// send sends a command, and calls then after its reply.
func (p *crowdProxy) send(line string, then func()) {
	sent := p.clock.now
	p.engine.Do(command(line), func(reply []byte, _ *misfit.Error) {
		switch {
		case reply[0] == '-':
			p.failures = append(p.failures, string(reply))
		case line == "incr a" && p.numbers[string(reply)]:
			p.t.Errorf("%q comes twice", reply)
		default:
			p.numbers[string(reply)] = true
			p.took = append(p.took, p.clock.now-sent)
		}
		then()
	})
}

// rounds executes a command while nothing else happens, and returns how many round trips it has taken.
func (p *crowdProxy) rounds(line string) int {
	p.t.Helper()
	p.took = nil
	p.send(line, func() {})
	p.clock.pass(3 * time.Second)
	if len(p.took) != 1 {
		p.t.Fatalf("%s: %q", line, p.failures)
	}
	return int(p.took[0] * 10 / 11 / p.roundTrip)
}

// sendAtRandom sends INCR at random times until the time end, with the given average gap.
func (p *crowdProxy) sendAtRandom(gap, end time.Duration) {
	p.clock.After(time.Duration(p.rng.ExpFloat64()*float64(gap)), func() {
		if p.clock.now < end {
			p.send("incr a", func() {})
			p.sendAtRandom(gap, end)
		}
	})
}

// sendWithoutPause sends one INCR after the other until the time end.
func (p *crowdProxy) sendWithoutPause(end time.Duration) {
	if p.clock.now < end {
		p.send("incr a", func() { p.clock.After(0, func() { p.sendWithoutPause(end) }) })
	}
}

// results returns the sorted durations of all commands that have succeeded, and the errors of the others.
func (c *crowd) results() (took []time.Duration, failures []string) {
	for _, p := range c.proxies {
		took, failures = append(took, p.took...), append(failures, p.failures...)
	}
	slices.Sort(took)
	return took, failures
}
