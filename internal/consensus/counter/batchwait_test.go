package counter

import (
	"math/rand/v2"
	"testing"
	"time"

	"ringmain/internal/consensus/misfit"
	"ringmain/internal/consensus/voting"
)

// batchTest is an Engine for which the test decides when servers answer and when iterations of the event loop end.
type batchTest struct {
	*reliableServers
	clock   *manualClock
	engine  *Engine
	asked   []func() // requests that the servers have not executed yet
	atEnd   []func() // calls at the end of the iteration
	replies int
}

// newBatchTest returns a batchTest whose engine has changed the counter a once. So each further change takes one round.
func newBatchTest() *batchTest {
	s := &batchTest{reliableServers: newReliableServers(3), clock: &manualClock{}}
	p := Pattern{Name: "counters[0]", Deadline: 2 * time.Second, MaxBatch: 4096}
	s.engine = New(Settings{Patterns: []Pattern{p}, AtEnd: func(f func()) { s.atEnd = append(s.atEnd, f) }}, s, s.clock, rand.New(rand.NewPCG(1, 2)), 7)
	s.submit(1)
	for s.replies == 0 {
		s.answer()
	}
	return s
}

// Call implements voting.Servers.
func (s *batchTest) Call(c voting.Call, done func(voting.Answer)) {
	s.asked = append(s.asked, func() { s.reliableServers.Call(c, done) })
}

// submit submits commands in one iteration.
func (s *batchTest) submit(commands int) {
	for range commands {
		s.engine.Do(command("incr a"), func([]byte, *misfit.Error) { s.replies++ })
	}
	s.end()
}

// end ends the current iteration of the event loop.
func (s *batchTest) end() {
	for len(s.atEnd) > 0 {
		call := s.atEnd[0]
		s.atEnd = s.atEnd[1:]
		call()
	}
}

// answer lets the servers answer all requests.
func (s *batchTest) answer() {
	asked := s.asked
	s.asked = nil
	for _, execute := range asked {
		execute()
	}
	s.end()
}

// Sixteen clients wait for each reply before they send their next command. Eight send it before a round and eight during
// this round. The following rounds must wait until 14 clients, which is 7/8 of them, have sent their next command.
func TestRoundWaitsForMostClients(t *testing.T) {
	s := newBatchTest()
	s.submit(8)
	s.submit(8) // during the round of the first eight
	s.answer()
	before, waiting := s.engine.Stats(), 8 // waiting: commands that have arrived for the next round
	for range 10 {
		if len(s.asked) != 0 {
			t.Fatal("a round begins before most clients have sent their next command")
		}
		s.submit(13 - waiting)
		if len(s.asked) != 0 {
			t.Fatal("a round begins for 13 of 16")
		}
		s.submit(1)
		if len(s.asked) != 2 { // a majority of the servers
			t.Fatal("no round begins for 14 of 16")
		}
		waiting = 2 // the last two clients are too late for this round
		s.submit(waiting)
		s.answer()
	}
	if got := s.engine.Stats().Rounds - before.Rounds; got != 10 {
		t.Errorf("%d rounds for 10 times 14 commands", got)
	}
}

// Sixteen clients have sent commands, but only eight of them continue. The next round must not wait longer than maxWait
// for the others.
func TestWaitForClientsIsLimited(t *testing.T) {
	s := newBatchTest()
	s.submit(8)
	s.submit(8)
	s.answer()
	s.clock.pass(maxWait - time.Microsecond)
	if len(s.asked) != 0 {
		t.Fatal("the round does not wait")
	}
	s.clock.pass(time.Microsecond)
	if len(s.asked) != 2 { // a majority of the servers
		t.Fatal("the round still waits")
	}
}

func TestRoundDoesNotWaitAfterPause(t *testing.T) {
	s := newBatchTest()
	s.submit(16)
	s.answer()
	s.clock.pass(maxWait + time.Microsecond)
	s.submit(1)
	if len(s.asked) != 2 {
		t.Fatal("a round waits for clients that stopped long ago")
	}
}

// While a round with eight commands is in progress, only one command arrives for the next round. It is useless each time
// to wait for more commands, so the engine must soon stop trying.
func TestUselessWaitsBecomeRare(t *testing.T) {
	s := newBatchTest()
	waits := 0
	for range 500 {
		s.submit(8)
		s.submit(1)
		if s.answer(); len(s.asked) == 0 {
			waits++
			s.clock.pass(maxWait)
		}
		s.answer()
	}
	if waits < 2 || waits > 20 {
		t.Errorf("%d of 500 rounds waited", waits)
	}
}

// A command arrives every 100 µs, because the clients do not wait for replies. The servers answer a round when eight more
// commands have arrived. If a round waits, it has more commands. The next one must not wait longer because of that.
func TestWaitDoesNotGrowWithSteadyCommands(t *testing.T) {
	const ticks, perRound = 10_000, 8 // one command per tick
	s := newBatchTest()
	duringRound := 0 // commands since the round began
	for range ticks {
		s.clock.pass(100 * time.Microsecond)
		if s.submit(1); len(s.asked) == 0 {
			continue
		}
		if duringRound++; duringRound == perRound {
			duringRound = 0
			s.answer()
		}
	}
	if average := ticks / s.engine.Stats().Rounds; average < perRound || average > 4*perRound {
		t.Errorf("a round carries %d commands, though only %d arrive during one", average, perRound)
	}
}
