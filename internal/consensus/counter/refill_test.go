package counter

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"ringmain/internal/consensus/misfit"
	"ringmain/internal/consensus/voting"
	"ringmain/internal/testkit/registers"
)

// repairedServers are servers of which one has lost its data and is under repair.
type repairedServers struct {
	*reliableServers
	mark   string
	failed map[string]int // by script: how many of its next calls fail
}

func (servers *repairedServers) Call(c voting.Call, done func(voting.Answer)) {
	if servers.failed[c.Script.Name] > 0 {
		servers.failed[c.Script.Name]--
		done(voting.Answer{Outcome: voting.Unknown, Reason: "did not answer"})
		return
	}
	if c.Script.Kind == voting.Refill {
		if last := len(c.Args) - 1; c.Args[last] != servers.mark {
			done(voting.Answer{Outcome: voting.NotDone, Reason: voting.RepairLost})
			return
		}
		done(voting.Answer{Values: servers.acceptors[c.Server].Run(c.Script, c.Keys, c.Args[:len(c.Args)-1])})
		return
	}
	servers.reliableServers.Call(c, done)
}

// newRepairFixture returns a fixture with counters and a fencing number, whose third server has lost its data.
func newRepairFixture(counters int) (*fixture, *repairedServers) {
	f := newFixture(3)
	servers := &repairedServers{reliableServers: f.reliableServers, mark: "mark", failed: map[string]int{}}
	f.engine.servers = servers
	for i := range counters {
		f.barred[i%2] = "down" // so that neither of the other servers has all registers
		f.do(fmt.Sprintf("set k%d %d", i, i))
		f.barred[i%2] = ""
	}
	f.engine.Next(3, func(int64, error) {})
	f.acceptors[2] = registers.New()
	f.barred[2] = "has no identity"
	return f, servers
}

// While the third server is repaired, clients increment counters, and some requests of the repair fail. After that, the
// third server votes and the first one is down. Two proxies must then read the same values.
func TestRepairCopiesAllRegistersDuringChanges(t *testing.T) {
	const counters = 1000
	f, servers := newRepairFixture(counters)
	servers.failed["counter scan"], servers.failed["counter copy"], servers.failed["counter floor"] = 2, 2, 2
	over := false
	r := f.engine.Refill(2, "mark", func(err error) {
		if err != nil {
			t.Fatal(err)
		}
		over = true
	})
	for i := 0; !over; i++ {
		if got := f.do(fmt.Sprintf("incr k%d", i%counters)); got != "" && got[0] != ':' {
			t.Fatal(got)
		}
		f.clock.pass(maxRetry)
	}
	if r.Copied() != counters+2 { // the registers of the fencing number and of the epoch too
		t.Errorf("%d registers were copied", r.Copied())
	}
	f.barred[2], f.barred[0] = "", "down"
	other := New(Settings{Patterns: f.engine.patterns}, servers, f.clock, rand.New(rand.NewPCG(3, 4)), 8)
	for i := range counters {
		key := fmt.Sprintf("k%d", i)
		want := f.do("get " + key)
		f.clock.pass(maxRetry)
		var got string
		other.Do(command("get "+key), func(reply []byte, _ *misfit.Error) { got = strings.ReplaceAll(string(reply), "\r\n", " ") })
		f.clock.pass(maxRetry)
		if got != want && want != "" || !strings.HasPrefix(got, "$") {
			t.Errorf("%s is %q, %q by another proxy", key, want, got)
		}
	}
}

func TestRepairAgreesOnManyRegistersAtOnce(t *testing.T) {
	const counters = 300
	f, servers := newRepairFixture(counters) // each register is on one of the other servers
	rounds, calls, over := f.engine.Stats().Rounds, f.calls, false
	f.engine.Refill(2, "mark", func(err error) { over = err == nil })
	if f.clock.pass(refillPause); !over {
		t.Fatal("no end")
	}
	if n := f.engine.Stats().Rounds - rounds; n > 5 || f.calls-calls > 20 {
		t.Errorf("%d rounds, %d calls", n, f.calls-calls)
	}
	f.barred[2], f.barred[0] = "", "down"
	other := New(Settings{Patterns: f.engine.patterns}, servers, f.clock, rand.New(rand.NewPCG(3, 4)), 8)
	for i := range counters {
		other.Do(command(fmt.Sprintf("incr k%d", i)), func(reply []byte, _ *misfit.Error) {
			if string(reply) != fmt.Sprintf(":%d\r\n", i+1) {
				t.Errorf("k%d: %q", i, reply)
			}
		})
		f.clock.pass(maxRetry)
	}
}

func TestRepairedServerRefusesOlderEpochs(t *testing.T) {
	f, _ := newRepairFixture(1)
	f.engine.Refill(2, "mark", func(error) {})
	f.clock.pass(maxRetry)
	before := ballot{1<<epochBits - 1, 1}
	for _, name := range []string{clientRegister + "k0", clientRegister + "new"} {
		v := f.acceptors[2].Run(prepareScript, []string{name}, []string{before.String(), before.String(), "0"})
		if v[0].Int != rejected && v[1].Text[:ballotLen] <= f.acceptors[2].Keys[floorKey] { // the server may raise the ballot
			t.Errorf("%s: a promise for a ballot of the epoch before: %v", name, v)
		}
		v = f.acceptors[2].Run(acceptScript, []string{name}, []string{before.String() + before.String() + "1 1"})
		if v[0].Int != rejected {
			t.Errorf("%s: a ballot of the epoch before was accepted: %v", name, v)
		}
	}
	// The proxy uses the new epoch as soon as the server has refused an older ballot with its floor.
	f.barred[2], f.barred[0] = "", "down"
	f.do("incr k0")
	f.do("incr k0")
	f.clock.pass(maxRetry)
	if b, _ := parseBallot(f.acceptors[2].Keys[clientRegister+"k0"][ballotLen : 2*ballotLen]); b.n>>epochBits != 1 {
		t.Errorf("the server has accepted %v", b)
	}
}

func TestRepairEndsWithoutItsMark(t *testing.T) {
	f, servers := newRepairFixture(1000)
	servers.mark = "another's"
	var got error
	f.engine.Refill(2, "mark", func(err error) { got = err })
	f.clock.pass(maxRetry)
	if got == nil || got.Error() != voting.RepairLost {
		t.Errorf("got %v", got)
	}
	if n := len(f.acceptors[2].Keys); n != 0 {
		t.Errorf("%d keys were written", n)
	}
}

func TestAttemptsOfRepairShareEpoch(t *testing.T) {
	f, servers := newRepairFixture(300)
	// attempt tries to repair the server, and expects a failure if fails is true: then the server does not answer when
	// registers are copied to it.
	attempt := func(fails bool) {
		t.Helper()
		servers.failed["counter copy"] = 0
		if fails {
			servers.failed["counter copy"] = refillTries
		}
		over := false
		f.engine.Refill(2, "mark", func(err error) {
			if over = true; (err != nil) != fails || fails && err.Error() != "did not answer" {
				t.Fatalf("got %v", err)
			}
		})
		f.clock.pass((refillTries + 10) * refillPause)
		if !over {
			t.Fatal("no end")
		}
	}
	expectEpoch := func(want int64) {
		t.Helper()
		if got := f.engine.Stats().Epochs; int64(got) != want {
			t.Errorf("the statistics have %d epochs, want %d", got, want)
		}
		s, _ := parseState(f.acceptors[0].Keys[epochRegister][2*ballotLen:])
		floor := ballot{uint64(want) << epochBits, 0}.String()
		if s.value.n != want || f.acceptors[2].Keys[floorKey] != floor {
			t.Errorf("the epoch is %d, the floor %s", s.value.n, f.acceptors[2].Keys[floorKey])
		}
	}
	for range 5 {
		attempt(true)
		expectEpoch(1)
	}
	f.acceptors[2] = registers.New() // the server loses its data again
	attempt(true)
	expectEpoch(2)
	attempt(false)
	expectEpoch(2)
	if n := len(f.acceptors[2].Keys); n != 303 { // with the fencing number, the epoch and the floor
		t.Errorf("%d keys are there", n)
	}
	// After a successful repair, the next one needs a new epoch, because the server may have promised anything since.
	attempt(false)
	expectEpoch(3)
}

func TestStoppedRepairDoesNotCallBack(t *testing.T) {
	f, servers := newRepairFixture(1000)
	servers.failed["counter scan"] = 1
	r := f.engine.Refill(2, "mark", func(err error) { t.Errorf("done was called: %v", err) })
	r.Stop()
	calls := f.calls
	f.clock.pass(10 * refillPause)
	if f.calls != calls {
		t.Errorf("%d more calls", f.calls-calls)
	}
}

func TestRepairFailsWithoutMajority(t *testing.T) {
	f, _ := newRepairFixture(10)
	f.barred[0] = "down"
	var got error
	f.engine.Refill(2, "mark", func(err error) { got = err })
	f.clock.pass(refillTries * (voting.ReconnectTime + refillPause))
	if got == nil || !strings.HasPrefix(got.Error(), "NOQUORUM") {
		t.Errorf("got %v", got)
	}
}

func TestRepairLeavesNoProposers(t *testing.T) {
	f, _ := newRepairFixture(3000)
	before := f.engine.Stats().Proposers
	other := New(Settings{Patterns: f.engine.patterns}, f.engine.servers, f.clock, rand.New(rand.NewPCG(3, 4)), 8)
	other.Refill(2, "mark", func(err error) {
		if err != nil {
			t.Error(err)
		}
	})
	f.clock.pass(refillPause)
	if n := other.Stats().Proposers; n > 1 || before < 3000 {
		t.Errorf("%d registers are remembered, %d before", n, before)
	}
}
