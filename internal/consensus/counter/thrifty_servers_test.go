package counter

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"ringmain/internal/consensus/misfit"
	"ringmain/internal/consensus/voting"
)

// variedServers are servers with different answer times for writes and reads.
type variedServers struct {
	*reliableServers
	clock         *eventClock
	engine        *Engine
	writes, reads [3]time.Duration
	asked         int
}

func newVariedServers() *variedServers {
	s := &variedServers{reliableServers: newReliableServers(3), clock: &eventClock{}}
	for i := range 3 {
		s.writes[i], s.reads[i] = time.Millisecond, time.Millisecond
	}
	s.startProxy(7)
	return s
}

// startProxy starts a proxy, which replaces the previous one.
func (s *variedServers) startProxy(incarnation uint64) {
	p := Pattern{Name: "counters[0]", Deadline: 2 * time.Second, MaxBatch: 4096}
	atEnd := func(f func()) { s.clock.After(0, f) }
	s.engine = New(Settings{Patterns: []Pattern{p}, NodeTimeout: 50 * time.Millisecond, AtEnd: atEnd}, s, s.clock, rand.New(rand.NewPCG(1, 2)), incarnation)
}

// Call implements voting.Servers.
func (s *variedServers) Call(c voting.Call, done func(voting.Answer)) {
	s.asked++
	d := s.writes[c.Server]
	if c.Script == readScript {
		d = s.reads[c.Server]
	}
	if s.barred[c.Server] != "" {
		d = 0
	}
	s.clock.After(d/2, func() {
		s.reliableServers.Call(c, func(a voting.Answer) { s.clock.After(d/2, func() { done(a) }) })
	})
}

// runClients simulates one client for each counter, for the duration d. After each reply, a client waits for the
// duration think and then sends its next command. runClients returns the average time to a reply, and the number of
// replies.
func (s *variedServers) runClients(counters int, line string, think, d time.Duration) (mean time.Duration, replies int) {
	var sum time.Duration
	end := s.clock.now + d
	for i := range counters {
		var next func()
		next = func() {
			sent := s.clock.now
			if sent >= end {
				return
			}
			s.engine.Do(command(fmt.Sprintf("%s k%d", line, i)), func([]byte, *misfit.Error) {
				sum += s.clock.now - sent
				replies++
				s.clock.After(think, next)
			})
		}
		s.clock.After(time.Duration(i)*max(97*time.Microsecond, think/time.Duration(counters)), next)
	}
	s.clock.pass(d + 100*time.Millisecond)
	return sum / time.Duration(max(replies, 1)), replies
}

// Thirty clients pause for 3 s after each change, so there is a change every 100 ms. One of the three servers is slow. If
// the engine forgot that between the changes, it would ask the slow server in two thirds of the changes, and wait for it.
func TestSlowServerIsRememberedBetweenRareChanges(t *testing.T) {
	s := newVariedServers()
	s.runClients(30, "incr", 0, 100*time.Millisecond)
	s.writes[0] = 40 * time.Millisecond
	if mean, _ := s.runClients(30, "incr", 3*time.Second, time.Minute); mean > 1500*time.Microsecond {
		t.Errorf("a change takes %v, although a majority takes 1ms", mean)
	}
}

// Writes take 10 ms and reads 0.1 ms. After many reads, changes must not count as slow: if they did, they would ask all
// three servers instead of two.
func TestSlowWritesAreNotComparedWithReads(t *testing.T) {
	s := newVariedServers()
	for i := range s.writes {
		s.writes[i], s.reads[i] = 10*time.Millisecond, 100*time.Microsecond
	}
	s.runClients(10, "incr", 0, time.Second)
	s.runClients(10, "get", 0, time.Second)
	s.asked = 0
	if _, n := s.runClients(10, "incr", 0, time.Second); s.asked != 2*n {
		t.Errorf("%d servers are asked for %d changes", s.asked, n)
	}
}

// One server was down during the last changes. After its return, a new proxy reads the counters. It must notice that
// this server is outdated, and then ask all three at once instead of repeating reads.
func TestReadsTakeOneRoundTripDespiteOutdatedServer(t *testing.T) {
	s := newVariedServers()
	s.runClients(10, "incr", 0, 100*time.Millisecond)
	s.barred[0] = "down"
	s.runClients(10, "incr", 0, 100*time.Millisecond)
	s.barred[0] = ""
	s.startProxy(8)
	if mean, n := s.runClients(10, "get", 0, 5*time.Second); mean > 1010*time.Microsecond {
		t.Errorf("a read takes %v, although a majority takes 1ms", mean)
	} else if n == 0 {
		t.Error("there were no reads")
	}
	s.runClients(10, "incr", 0, 100*time.Millisecond) // now the server has these changes
	s.clock.pass(maxAskAll)
	s.asked = 0
	if _, n := s.runClients(10, "get", 0, time.Second); s.asked != 2*n {
		t.Errorf("%d servers are asked for %d reads, although they agree", s.asked, n)
	}
}

func TestFastClientsDoNotWaitForSlowOnes(t *testing.T) {
	// fastReplies returns how many replies eight fast clients get in 3 s while slow ones use the same counter.
	fastReplies := func(slowClients int) (replies int) {
		s := newVariedServers()
		client := func(think time.Duration, replied func()) {
			var next func()
			next = func() {
				s.engine.Do(command("incr a"), func([]byte, *misfit.Error) { replied(); s.clock.After(think, next) })
			}
			next()
		}
		for range 8 {
			client(200*time.Microsecond, func() { replies++ })
		}
		for range slowClients {
			client(10*time.Millisecond, func() {})
		}
		s.clock.pass(3 * time.Second)
		return replies
	}
	if alone, together := fastReplies(0), fastReplies(8); together < alone*3/4 {
		t.Errorf("8 fast clients get %d replies alone, but %d together with 8 slow ones", alone, together)
	}
}
