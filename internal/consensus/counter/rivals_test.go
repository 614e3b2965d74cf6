package counter

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"ringmain/internal/consensus/voting"
)

const (
	crowdTrip = 5 * time.Millisecond
	registerA = clientRegister + "a"
)

func newEqualCrowd(t *testing.T, proxies int) *crowd {
	return newCrowd(t, slices.Repeat([]time.Duration{crowdTrip}, proxies)...)
}

// expectRounds lets the proxies with these indexes execute a command, one after the other, and compares the round trips of each.
func (c *crowd) expectRounds(line string, proxies, want []int) {
	c.t.Helper()
	var got []int
	for _, i := range proxies {
		got = append(got, c.proxies[i].rounds(line))
	}
	if !slices.Equal(got, want) {
		c.t.Errorf("%s through %v: round trips %v, want %v", line, proxies, got, want)
	}
}

func TestProxiesInTurnsTakeTwoRoundTrips(t *testing.T) {
	c := newEqualCrowd(t, 3)
	c.expectRounds("incr a", []int{0, 1, 2}, []int{2, 2, 2})
	c.expectRounds("incr a", []int{0, 1, 2}, []int{3, 3, 2}) // the first two know of no rivals yet
	c.expectRounds("incr a", []int{0, 1, 2, 1, 1, 0, 2}, []int{2, 2, 2, 2, 2, 2, 2})

	alone := c.proxies[2]
	alone.took = nil
	alone.sendWithoutPause(c.clock.now + 10*crowdTrip)
	if c.clock.pass(time.Second); len(alone.took) < 7 {
		t.Errorf("only %d changes in ten round trips after the others have stopped", len(alone.took))
	}
	alone.sendWithoutPause(c.clock.now + 300*crowdTrip)
	c.clock.pass(3 * time.Second)
	c.expectRounds("incr a", []int{2}, []int{1})
}

func TestProxiesInTurnsDoNotNoticeADeadServer(t *testing.T) {
	for server := range 3 {
		c := newEqualCrowd(t, 2)
		c.expectRounds("incr a", []int{0, 1, 0, 1, 0}, []int{2, 2, 3, 3, 2})
		c.barred[server] = "down"
		c.expectRounds("incr a", []int{1, 0, 1}, []int{2, 2, 2})
	}
}

func TestRestartedProxyHasNoRivals(t *testing.T) {
	newEqualCrowd(t, 2).expectRounds("incr a", []int{0, 0, 1, 1}, []int{2, 1, 2, 1})
}

func TestUnusedPromiseDelaysNobody(t *testing.T) {
	c := newEqualCrowd(t, 3)
	c.proxies[0].rounds("incr a")
	for _, p := range c.proxies {
		p.engine.patterns[0].ReadsLikeChanges = true
	}
	for i := range 4 { // until all servers have the same state
		c.proxies[1+i%2].rounds("get a")
	}
	for i := range 12 {
		p := c.proxies[1+i%2]
		got := p.rounds("get a")
		if kept := p.engine.proposers[registerA]; got > 3 || kept != nil && kept.rivals.isTooShort {
			t.Errorf("read %d takes %d round trips, or has displaced the other proxy", i, got)
		}
	}

	alone := c.proxies[2]
	for range trustAfter + 1 {
		alone.rounds("get a")
	}
	c.calls = 0
	if alone.rounds("get a"); c.calls != 2 {
		t.Errorf("%d requests without a rival", c.calls)
	}
}

func TestRefusingMajorityEndsTheRound(t *testing.T) {
	for seed := range 8 { // a pause would be random
		c := newEqualCrowd(t, 2)
		c.proxies[0].engine.rng = rand.New(rand.NewPCG(uint64(seed), 4))
		c.expectRounds("incr a", []int{0, 1}, []int{2, 2})
		c.calls = 0
		if c.expectRounds("incr a", []int{0}, []int{3}); c.calls != 2+3+3 {
			t.Errorf("%d requests, want two that are refused, and three for each further round", c.calls)
		}
	}
}

func TestManySidecarsShareACounter(t *testing.T) {
	for _, down := range []string{"", "down"} {
		for _, load := range []struct {
			perTrip float64 // commands of all proxies
			p99     time.Duration
		}{{0.06, 12 * crowdTrip}, {0.6, 55 * crowdTrip}, {5, 100 * crowdTrip}} {
			const trips = 2000
			c := newEqualCrowd(t, 20)
			c.barred[1] = down
			for _, p := range c.proxies {
				p.sendAtRandom(time.Duration(20*float64(crowdTrip)/load.perTrip), trips*crowdTrip)
			}
			c.clock.pass(trips*crowdTrip + 3*time.Second)
			took, failures := c.results()
			if len(failures) > 0 {
				t.Fatalf("%v for each round trip: %d commands fail: %s", load.perTrip, len(failures), failures[0])
			}
			if p99 := took[len(took)*99/100]; p99 > load.p99 || c.calls > 16*trips {
				t.Errorf("%v for each round trip: p99 is %v, with %d requests", load.perTrip, p99, c.calls)
			}
		}
	}
}

// Uneven delays split the servers' promises more often, so the proposers leap more often.
func TestSidecarsOnBusyMachinesKeepTakingTurns(t *testing.T) {
	const end = 5 * time.Second
	for seed := range uint64(8) {
		c := newEqualCrowd(t, 20)
		c.rng, c.jitter = rand.New(rand.NewPCG(seed, 5)), crowdTrip/10
		for _, p := range c.proxies {
			p.sendAtRandom(time.Second/15, end)
		}
		c.clock.pass(end + 3*time.Second)
		if _, failures := c.results(); len(failures) > 0 {
			t.Fatalf("seed %d: %d commands fail: %s", seed, len(failures), failures[0])
		}
	}
}

func TestFarProxyGetsItsTurnBesideABusyNearOne(t *testing.T) {
	for seed, down := range []string{"", "down"} {
		c := newCrowd(t, 300*time.Microsecond, 40*time.Millisecond)
		c.barred[1], c.rng = down, rand.New(rand.NewPCG(uint64(seed), 9))
		near, far := c.proxies[0], c.proxies[1]
		near.sendWithoutPause(10 * time.Second)
		for i := range 9 {
			c.clock.After(time.Duration(i+1)*time.Second, func() { far.send("incr a", func() {}) })
		}
		c.clock.pass(13 * time.Second)
		if _, failures := c.results(); len(failures) > 0 {
			t.Fatalf("%d commands fail beside the far proxy: %s", len(failures), failures[0])
		}
		if slices.Sort(far.took); far.took[len(far.took)/2] > 20*far.roundTrip {
			t.Errorf("the far proxy waits for %v", far.took)
		}
	}
}

// The request of a far rival reaches the servers one after the other. The busy proxy meets it on the first.
func TestBusyProxyDoesNotOvertakeARivalsRequest(t *testing.T) {
	for down, gap := range map[string]time.Duration{"": 2 * time.Millisecond, "down": 250 * time.Microsecond} {
		c := newCrowd(t, 300*time.Microsecond)
		p := c.proxies[0]
		p.sendWithoutPause(100 * time.Millisecond)
		c.clock.pass(time.Second)
		first := p.engine.firstServer([]byte(registerA))
		c.barred[(first+2)%3] = down

		rival := ballot{1_000_000, 5}.String()
		arrive := func(server int) {
			keys := c.acceptors[server].Keys
			keys[registerA] = max(rival, keys[registerA][:ballotLen]) + keys[registerA][ballotLen:]
		}
		arrive(first)
		p.sendWithoutPause(2 * time.Second)
		c.clock.pass(gap)
		arrive((first + 1) % 3)
		c.clock.pass(minRivalPatience - time.Millisecond)
		if got := c.acceptors[(first+1)%3].Keys[registerA][:ballotLen]; got != rival {
			t.Errorf("with a third server that is %q, the rival is overtaken by %s", down, got)
		}
	}
}

// promiseTo gives the register a of all servers an open promise.
func (c *crowd) promiseTo(b ballot) {
	for _, a := range c.acceptors {
		a.Keys[registerA] = b.String() + a.Keys[registerA][ballotLen:]
	}
}

func TestDeadRivalIsDisplacedSoon(t *testing.T) {
	c := newEqualCrowd(t, 1)
	p := c.proxies[0]
	p.rounds("incr a")
	for i := range uint64(6) {
		c.promiseTo(ballot{1000 * (i + 1), 5})
		if got := p.rounds("incr a"); got > 7 {
			t.Errorf("rival %d costs %d round trips", i, got)
		}
		c.clock.pass(rivalMemory)
	}
}

func TestPatienceWithRivalsIsLimited(t *testing.T) {
	c := newEqualCrowd(t, 1)
	p := c.proxies[0]
	p.rounds("incr a")
	for i := range uint64(8) {
		c.promiseTo(ballot{1000 * (i + 1), 5})
		p.rounds("incr a") // fails at the deadline
	}
}

// Two servers raise a ballot differently, and the third is down. Neither ballot has a majority, so no state may be proposed with it.
func TestPromisesOfDifferentBallotsAreNoMajority(t *testing.T) {
	for _, ballots := range [][]uint64{{10, 20}, {20, 10}} { // so that either answer comes first
		c := newEqualCrowd(t, 1)
		c.barred[2] = "down"
		for i, n := range ballots {
			c.acceptors[i].Keys[registerA] = ballot{n + 1, 5}.String() + ballot{n, 5}.String() + "7 7"
		}
		c.expectRounds("incr a", []int{0}, []int{3})
	}
}

func TestBallotIsNeverRaisedIntoTheNextEpoch(t *testing.T) {
	c := newEqualCrowd(t, 1)
	last := ballot{1<<epochBits - 1, 5}
	for _, a := range c.acceptors {
		a.Keys[registerA] = last.String() + ballot{last.n - 1, 5}.String() + "7 7"
	}
	p := c.proxies[0]
	p.send("incr a", func() {})
	c.clock.pass(3 * time.Second)
	if len(p.failures) != 1 || !strings.Contains(p.failures[0], "used up") {
		t.Errorf("got %q", p.failures)
	}
	for i, a := range c.acceptors {
		if !strings.HasPrefix(a.Keys[registerA], last.String()) {
			t.Errorf("server %d has %q", i, a.Keys[registerA])
		}
	}
}

func TestJumpOfTheClockDoesNotProlongPauses(t *testing.T) {
	c := newEqualCrowd(t, 1)
	p := c.proxies[0]
	p.rounds("incr a")
	c.clock.After(crowdTrip/2, func() { p.wallAhead = time.Hour })
	p.rounds("incr a")
	c.promiseTo(ballot{1000, 5})
	if got := p.rounds("incr a"); got > 7 {
		t.Errorf("a dead rival costs %d round trips", got)
	}
}

// A state only lists the batches of 64 proposers, so it could not tell the outcome of an attempt with an old reservation.
func TestMoreSidecarsThanAStateListsGetNoErrors(t *testing.T) {
	c := newEqualCrowd(t, 2+maxBatches+10)
	c.expectRounds("incr a", []int{0, 1}, []int{2, 2})
	for range 3 {
		for _, p := range c.proxies[2:] {
			p.send("get a", func() { // a read does not renew the reservation
				c.clock.After(0, func() { p.sendWithoutPause(c.clock.now + 8*crowdTrip) }) // long enough to trust the next one
			})
			c.clock.pass(time.Second)
		}
	}
	if _, failures := c.results(); len(failures) > 0 {
		t.Errorf("%d commands fail: %s", len(failures), failures[0])
	}
}

// repeating servers get each request for a state twice, and answer only the second, which they refuse.
type repeating struct{ *crowdProxy }

func (r repeating) Call(c voting.Call, done func(voting.Answer)) {
	if c.Script == acceptScript {
		r.acceptors[c.Server].Run(c.Script, c.Keys, c.Args)
	}
	r.crowdProxy.Call(c, done)
}

func TestRefusedRepetitionCountsOnce(t *testing.T) {
	c := newEqualCrowd(t, 1)
	p := c.proxies[0]
	p.engine.servers = repeating{p}
	p.send("incr a", func() {})
	if c.clock.pass(3 * time.Second); !c.numbers[":1\r\n"] {
		t.Errorf("the replies are %v %q", c.numbers, p.failures)
	}
}

// A command without effect is answered, and a rival then makes the servers refuse the round that would have closed its promise.
func TestRefusedRoundWithoutCommandsIsNoLongWait(t *testing.T) {
	c := newEqualCrowd(t, 2)
	c.proxies[0].rounds("set a 0")
	c.barred[2] = "down" // so that the others agree
	c.proxies[0].rounds("set a 1")
	p := c.proxies[1]
	p.send("set a 1", func() { c.promiseTo(ballot{1000, 5}) })
	c.clock.pass(time.Hour)
	for i := range uint64(3) {
		c.promiseTo(ballot{2000 + 1000*i, 5})
		if got := p.rounds("incr a"); got > 7 {
			t.Errorf("a dead rival costs %d round trips", got)
		}
		c.clock.pass(rivalMemory)
	}
}
