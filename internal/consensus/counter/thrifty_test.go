package counter

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"ringmain/internal/consensus/misfit"
	"ringmain/internal/consensus/voting"
)

// recorder simulates servers and records which of them were asked. silent is the index of a server that never answers.
type recorder struct {
	*reliableServers
	asked  []int
	silent int
}

func (r *recorder) Call(c voting.Call, done func(voting.Answer)) {
	r.asked = append(r.asked, c.Server)
	if c.Server == r.silent {
		done = func(voting.Answer) {}
	}
	r.reliableServers.Call(c, done)
}

// askedSince returns the servers that were asked since the last call, sorted.
func (r *recorder) askedSince() []int {
	asked := r.asked
	r.asked = nil
	slices.Sort(asked)
	return asked
}

// newRecorder returns a recorder, and a fixture that uses it and has already cached the counter a.
func newRecorder() (*fixture, *recorder) {
	f := newFixture(3)
	r := &recorder{reliableServers: f.reliableServers, silent: -1}
	f.engine.servers = r
	f.do("incr a")
	f.clock.pass(maxAskAll + askAllMemory)
	r.askedSince()
	return f, r
}

// others returns the indices of the other two servers.
func others(not int) []int {
	return slices.DeleteFunc([]int{0, 1, 2}, func(i int) bool { return i == not })
}

func TestRoundAsksOnlyMajority(t *testing.T) {
	f, r := newRecorder()
	spared := (f.engine.firstServer([]byte(clientRegister+"a")) + 2) % 3 // a round asks the first server and the one after it
	before := f.acceptors[spared].Keys[clientRegister+"a"]
	for _, line := range []string{"incr a", "get a"} {
		f.do(line)
		if asked := r.askedSince(); !slices.Equal(asked, others(spared)) {
			t.Errorf("%s: %v are asked", line, asked)
		}
	}
	if after := f.acceptors[spared].Keys[clientRegister+"a"]; after != before {
		t.Errorf("the server that is spared has %q", after)
	}
	// Another proxy asks the same two servers, which agree.
	other := New(Settings{Patterns: f.engine.patterns}, r, f.clock, rand.New(rand.NewPCG(3, 4)), 8)
	got := ""
	other.Do(command("get a"), func(reply []byte, _ *misfit.Error) { got = string(reply) })
	if rounds := other.Stats().Rounds; got != "$1\r\n2\r\n" || rounds != 1 {
		t.Errorf("another proxy reads %q in %d rounds", got, rounds)
	}
}

func TestRoundsAreSpreadOverAllServers(t *testing.T) {
	const keys = 300
	f, r := newRecorder()
	for i := range 2 * keys {
		if i == keys { // all registers exist
			r.askedSince()
		}
		f.do(fmt.Sprintf("incr k%d", i%keys))
	}
	asked := map[int]int{}
	for _, server := range r.askedSince() {
		asked[server]++
	}
	for server := range 3 {
		if n := asked[server]; n < keys/2 || n > keys*5/6 {
			t.Errorf("server %d was asked %d times for %d changes", server, n, keys)
		}
	}
}

func TestAllServersAreAskedAfterRefusal(t *testing.T) {
	f, r := newRecorder()
	first := f.engine.firstServer([]byte(clientRegister + "a"))
	f.barred[first] = "down"
	for _, step := range []struct{ line, reply string }{{"incr a", ":2 "}, {"get a", "$1 2 "}} {
		if got := f.do(step.line); got != step.reply {
			t.Errorf("%s: %q", step.line, got)
		}
		if asked := r.askedSince(); !slices.Equal(asked, []int{0, 1, 2}) {
			t.Errorf("%s: %v are asked", step.line, asked)
		}
	}
}

// A round asks two servers, and one of them does not answer. After the limit, the round must ask the third one, too. For
// a while, new rounds ask all three at once.
func TestAllServersAreAskedAfterSlowAnswer(t *testing.T) {
	f, r := newRecorder()
	r.silent = f.engine.firstServer([]byte(clientRegister + "a"))
	got := ""
	f.engine.Do(command("incr a"), func(reply []byte, _ *misfit.Error) { got = string(reply) })
	patience := f.engine.thrifty.patience(accepting, f.engine.timeout)
	f.clock.pass(patience - time.Microsecond)
	if got != "" || len(r.askedSince()) != 2 {
		t.Fatalf("replied %q before the limit", got)
	}
	f.clock.pass(time.Microsecond)
	if got != ":2\r\n" || len(r.askedSince()) != 1 {
		t.Fatalf("replied %q at the limit", got)
	}
	if got := f.do("incr b"); got != ":1 " {
		t.Errorf("a change soon after is answered %q", got)
	}
	f.clock.pass(minAskAll)
	r.askedSince()
	r.silent = -1
	if f.do("incr a"); len(r.askedSince()) != 2 {
		t.Error("all servers are still asked")
	}
	if n := len(f.engine.thrifty.partial); n > 1 {
		t.Errorf("%d rounds are still watched", n)
	}
}

// slowServers are servers with different round-trip times.
type slowServers struct {
	*reliableServers
	clock     *eventClock
	roundTrip []time.Duration
}

func (s *slowServers) Call(c voting.Call, done func(voting.Answer)) {
	s.clock.After(s.roundTrip[c.Server]/2, func() {
		s.reliableServers.Call(c, func(a voting.Answer) { s.clock.After(s.roundTrip[c.Server]/2, func() { done(a) }) })
	})
}

func TestSlowServerDoesNotDelayCounters(t *testing.T) {
	const (
		far, near = 30 * time.Millisecond, time.Millisecond
		commands  = 1000
	)
	p := Pattern{Name: "counters[0]", Deadline: 2 * time.Second, MaxBatch: 4096}
	for _, line := range []string{"incr", "get"} {
		for i := range 8 { // some of these counters ask the slow server first
			s := &slowServers{reliableServers: newReliableServers(3), clock: &eventClock{}, roundTrip: []time.Duration{far, far, far}}
			e := New(Settings{Patterns: []Pattern{p}, FenceDeadline: time.Second, NodeTimeout: time.Second}, s, s.clock, rand.New(rand.NewPCG(1, 2)), 7)
			// average executes commands one after the other, and returns the average time of one.
			average := func() (each time.Duration) {
				begun, n := s.clock.now, -1
				var next func([]byte, *misfit.Error)
				next = func([]byte, *misfit.Error) {
					if n++; n == commands {
						each = (s.clock.now - begun) / commands
						return
					}
					e.Do(command(fmt.Sprint(line, " k", i)), next)
				}
				next(nil, nil)
				s.clock.pass(time.Minute)
				return each
			}
			average() // first all servers are slow, then only one
			s.roundTrip[1], s.roundTrip[2] = near, near
			if each := average(); each < near/2 || each > 3*near {
				t.Errorf("%s of k%d takes %v", line, i, each)
			}
		}
	}
}
