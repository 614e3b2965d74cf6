package counter

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"ringmain/internal/consensus/misfit"
	"ringmain/internal/consensus/voting"
)

// fixture is an Engine with servers that never fail.
type fixture struct {
	*reliableServers
	clock  *manualClock
	engine *Engine
}

func newFixture(n int, change ...func(*Pattern)) *fixture {
	p := Pattern{Name: `counters[0], "counter:*"`, Deadline: 2 * time.Second, MaxBatch: 4096}
	for _, apply := range change {
		apply(&p)
	}
	f := &fixture{reliableServers: newReliableServers(n), clock: &manualClock{}}
	f.engine = New(Settings{Patterns: []Pattern{p}, FenceDeadline: time.Second, TextDeadline: time.Second}, f.reliableServers, f.clock, rand.New(rand.NewPCG(1, 2)), 7)
	return f
}

// command parses a command line.
func command(line string) voting.Command {
	words := strings.Fields(line)
	c := voting.Command{Name: strings.ToLower(words[0]), Protocol: 2, Keys: []int{1}}
	for _, w := range words {
		c.Args = append(c.Args, []byte(w))
	}
	switch c.Name {
	case "mget", "del", "unlink", "exists":
		for i := 2; i < len(words); i++ {
			c.Keys = append(c.Keys, i)
		}
	}
	return c
}

// do executes a command and returns its reply, or "" if there is none yet.
func (f *fixture) do(line string) string {
	var got string
	f.engine.Do(command(line), func(reply []byte, _ *misfit.Error) {
		if got != "" {
			panic("two replies to " + line)
		}
		got = string(reply)
	})
	return strings.ReplaceAll(got, "\r\n", " ")
}

func TestRepliesMatchRedis(t *testing.T) {
	f := newFixture(3)
	for _, step := range []struct{ line, reply string }{
		{"get a", "$-1 "},
		{"exists a", ":0 "},
		{"type a", "+none "},
		{"strlen a", ":0 "},
		{"ttl a", ":-2 "},
		{"del a", ":0 "},
		{"set a 5 xx", "$-1 "},
		{"incr a", ":1 "},
		{"incrby a 41", ":42 "},
		{"decr a", ":41 "},
		{"decrby a -1", ":42 "},
		{"get a", "$2 42 "},
		{"exists a", ":1 "},
		{"type a", "+string "},
		{"strlen a", ":2 "},
		{"pttl a", ":-1 "},
		{"set a 7 nx", "$-1 "},
		{"set a 7 get", "$2 42 "},
		{"set a 8 xx keepttl", "+OK "},
		{"setnx a 9", ":0 "},
		{"setnx b -9", ":1 "},
		{"getset a 10", "$1 8 "},
		{"mget a b none", "*3 $2 10 $2 -9 $-1 "},
		{"exists a b a none", ":3 "},
		{"getdel b", "$2 -9 "},
		{"getdel b", "$-1 "},
		{"set b 1 nx get", "$-1 "},
		{"set b 2 nx get", "$1 1 "},
		{"unlink a b a none", ":2 "},
		{"mget a", "*1 $-1 "},
		{"set a 9223372036854775807", "+OK "},
		{"incr a", "-ERR increment or decrement would overflow "},
		{"incrby a x", "-ERR value is not an integer or out of range "},
		{"decrby a -9223372036854775808", "-ERR decrement would overflow "},
		{"set a 9223372036854775808", "-ERR value is not an integer or out of range "},
		{"set a 007", "-ERR value is not an integer or out of range "},
		{"set a 1 nx xx", "-ERR syntax error "},
		{"get a", "$19 9223372036854775807 "},
		{"get", "-ERR wrong number of arguments for 'get' command "},
		{"incrby a", "-ERR wrong number of arguments for 'incrby' command "},
	} {
		if got := f.do(step.line); got != step.reply {
			t.Errorf("%s: got %q, want %q", step.line, got, step.reply)
		}
	}
}

func TestUnsupportedCommandsGetErrors(t *testing.T) {
	f := newFixture(3)
	for _, line := range []string{"expire a 10", "append a 1", "incrbyfloat a 1.5", "lpush a 1"} {
		name, _, _ := strings.Cut(line, " ")
		want := "-ERR '" + name + `' is not supported on counter keys (counters[0], "counter:*"): they allow INCR, `
		if got := f.do(line); !strings.HasPrefix(got, want) {
			t.Errorf("%s: got %q", line, got)
		}
	}
	if got := f.do("set a 5 ex 10"); !strings.HasPrefix(got, "-ERR a TTL is not supported on counter keys") {
		t.Errorf("SET with EX: got %q", got)
	}
	if f.calls != 0 {
		t.Errorf("%d requests were sent to servers", f.calls)
	}
}

func TestNextChangeOfKeyTakesOneRound(t *testing.T) {
	f := newFixture(3)
	f.do("incr a")
	before := f.engine.Stats().Rounds
	for range 10 {
		f.do("incr a")
	}
	if got := f.engine.Stats().Rounds - before; got != 10 {
		t.Errorf("10 increments took %d rounds", got)
	}
}

func TestCommandsDuringRoundShareNextOne(t *testing.T) {
	f := newFixture(3)
	f.do("set a 0")
	var first, second int
	before := f.engine.Stats().Rounds
	f.engine.Do(command("incr a"), func([]byte, *misfit.Error) {
		first++
		for range 100 { // the engine is still delivering the first round's replies
			f.engine.Do(command("incr a"), func([]byte, *misfit.Error) { second++ })
		}
	})
	if first != 1 || second != 100 {
		t.Fatalf("%d and %d replies", first, second)
	}
	if got := f.engine.Stats().Rounds - before; got != 2 {
		t.Errorf("%d rounds", got)
	}
	if got := f.do("get a"); got != "$3 101 " {
		t.Errorf("the value is %q", got)
	}
}

// In one iteration of the event loop, 100 INCR arrive. They must share a round that begins at the end of the iteration.
// The callback of the last reply sends a GET, which takes a second round.
func TestCommandsOfOneIterationShareRound(t *testing.T) {
	var atEnd []func()
	f := newFixture(3)
	f.engine.atEnd = func(call func()) { atEnd = append(atEnd, call) }
	endIteration := func() {
		for len(atEnd) > 0 {
			call := atEnd[0]
			atEnd = atEnd[1:]
			call()
		}
	}
	f.do("set a 0")
	endIteration()
	before, replies := f.engine.Stats().Rounds, 0
	for range 100 {
		f.engine.Do(command("incr a"), func([]byte, *misfit.Error) {
			if replies++; replies == 100 {
				f.engine.Do(command("get a"), func(reply []byte, _ *misfit.Error) {
					if string(reply) != "$3\r\n100\r\n" {
						t.Errorf("the value is %q", reply)
					}
					replies++
				})
			}
		})
	}
	if got := f.engine.Stats().Rounds - before; got != 0 || replies != 0 {
		t.Errorf("%d rounds and %d replies before the end of the iteration", got, replies)
	}
	endIteration()
	if got := f.engine.Stats().Rounds - before; got != 2 || replies != 101 {
		t.Errorf("%d rounds, %d replies", got, replies)
	}
}

func TestFencingNumbersGrow(t *testing.T) {
	f := newFixture(3)
	for want := int64(1); want < 5; want++ {
		f.engine.Next(3, func(n int64, err error) {
			if n != want || err != nil {
				t.Errorf("got %d, %v, want %d", n, err, want)
			}
		})
	}
	f.barred[0], f.barred[1] = "down", "down"
	var failed error
	f.engine.Next(3, func(_ int64, err error) { failed = err })
	f.clock.pass(2 * time.Second)
	if failed == nil || !strings.HasPrefix(failed.Error(), "NOQUORUM 1/3 servers") {
		t.Errorf("without a majority: %v", failed)
	}
}

// Two of three servers are down. The first command waits as long as a reconnection may take, and is then refused. Later
// ones are refused at once, until one of the servers is back.
func TestCommandsWaitBrieflyForMajority(t *testing.T) {
	f := newFixture(3)
	f.barred[0], f.barred[1] = "down", "down"
	var got string
	f.engine.Do(command("incr a"), func(reply []byte, _ *misfit.Error) { got = string(reply) })
	f.clock.pass(voting.ReconnectTime / 2)
	if got != "" {
		t.Fatalf("refused before a reconnection can have succeeded: %q", got)
	}
	f.clock.pass(voting.ReconnectTime)
	if want := "-NOQUORUM 1/3 servers of quorum \"safe\" can vote: a is down\r\n"; got != want {
		t.Errorf("got %q", got)
	}
	if got := f.do("incr a"); !strings.HasPrefix(got, "-NOQUORUM") {
		t.Errorf("not refused at once: %q", got)
	}
	f.barred[0] = ""
	if got := f.do("incr a"); got != ":1 " {
		t.Errorf("with a majority again: %q", got)
	}
	f.barred[0] = "down"
	f.engine.Do(command("incr a"), func(reply []byte, _ *misfit.Error) { got = string(reply) })
	f.barred[0] = ""
	f.clock.pass(2 * sweepEvery)
	if got != ":2\r\n" {
		t.Errorf("a command that waited for a majority got %q", got)
	}
}

func TestMaxKeysPreventsNewCounters(t *testing.T) {
	f := newFixture(3, func(p *Pattern) { p.MaxKeys = 2 })
	for i := range 2 {
		if got := f.do(fmt.Sprintf("incr k%d", i)); got != ":1 " {
			t.Fatal(got)
		}
	}
	if got, want := f.do("incr more"), `-ERR counters[0], "counter:*": there are as many keys as max_keys allows, 2 `; got != want {
		t.Errorf("got %q", got)
	}
	if got := f.do("get more"); got != "$-1 " {
		t.Errorf("reading a counter that does not exist: %q", got)
	}
	// Another proxy does not know yet that k1 exists.
	other := New(Settings{Patterns: f.engine.patterns}, f.reliableServers, f.clock, rand.New(rand.NewPCG(3, 4)), 8)
	other.Do(command("incr k1"), func(reply []byte, _ *misfit.Error) {
		if string(reply) != ":2\r\n" {
			t.Errorf("changing an existing counter: %q", reply)
		}
	})
	if n := len(f.acceptors[0].Keys); n != 2 {
		t.Errorf("%d keys on the first server", n)
	}
}

func TestRememberedKeysAreLimited(t *testing.T) {
	f := newFixture(3)
	for i := range maxIdle + 100 {
		f.do(fmt.Sprintf("incr k%d", i))
		f.do(fmt.Sprintf("get other%d", i))
	}
	if n := f.engine.Stats().Proposers; n != maxIdle {
		t.Errorf("%d keys are remembered", n)
	}
	if got := f.do("incr k0"); got != ":2 " {
		t.Errorf("a key that is no longer remembered: %q", got)
	}
}

// An INCR and a DECR share a round, and the servers do not answer. Together they do not change the value, but each may
// have been executed. So both clients must get UNCERTAIN, not NOQUORUM.
func TestChangesThatCancelOutCanBeUncertain(t *testing.T) {
	f := newFixture(3)
	delayed := &delayedServers{reliableServers: f.reliableServers}
	f.engine.servers = delayed
	var replies []string
	do := func(line string) {
		f.engine.Do(command(line), func(reply []byte, _ *misfit.Error) { replies = append(replies, string(reply)) })
	}
	do("incr a")
	delayed.answer()
	do("incr a")
	do("incr a") // this INCR and the DECR wait until the previous INCR has a reply
	do("decr a")
	delayed.answerPending()
	if len(delayed.answers) != 2 || len(replies) != 2 { // the round with INCR and DECR was sent to a majority
		t.Fatalf("%d requests, %d replies", len(delayed.answers), len(replies))
	}
	f.clock.pass(2*time.Second + sweepEvery)
	for _, reply := range replies[2:] {
		if !strings.HasPrefix(reply, "-UNCERTAIN") {
			t.Errorf("got %q, although the servers may have accepted the changes", reply)
		}
	}
	if len(replies) != 4 {
		t.Errorf("%d replies", len(replies))
	}
}

// heldAnswers are servers that execute requests at once, but whose answers the test releases.
type heldAnswers struct {
	*reliableServers
	answers []func()
}

func (held *heldAnswers) Call(c voting.Call, done func(voting.Answer)) {
	held.reliableServers.Call(c, func(a voting.Answer) { held.answers = append(held.answers, func() { done(a) }) })
}

// For its first command, a proxy asks the servers for promises, and their answers are delayed. Meanwhile, another proxy
// sets the counter to 5, and a client of the first proxy sends GET. The delayed answers contain the state before the
// SET, so they must not answer this GET.
func TestReadIgnoresAnswersToEarlierRequests(t *testing.T) {
	for _, first := range []string{"get a", "del a"} {
		f := newFixture(3, func(p *Pattern) { p.ReadsLikeChanges = true })
		f.do("incr b") // so that this proxy's ballots are higher than the first one of the other proxy
		held := &heldAnswers{reliableServers: f.reliableServers}
		f.engine.servers = held
		var replies []string
		do := func(line string) {
			f.engine.Do(command(line), func(reply []byte, _ *misfit.Error) { replies = append(replies, string(reply)) })
		}
		do(first) // the servers have promised a ballot, but the answers are held back
		promises := held.answers
		held.answers = nil
		other := New(Settings{Patterns: f.engine.patterns}, f.reliableServers, f.clock, rand.New(rand.NewPCG(3, 4)), 8)
		acknowledged := false
		other.Do(command("set a 5"), func([]byte, *misfit.Error) { acknowledged = true })
		f.clock.pass(10 * minRivalPatience)
		if !acknowledged {
			t.Fatal("the other proxy's change is not acknowledged")
		}
		do("get a")
		for len(promises) > 0 || len(held.answers) > 0 || len(replies) < 2 {
			answers := append(promises, held.answers...)
			promises, held.answers = nil, nil
			for _, answer := range answers {
				answer()
			}
			f.clock.pass(2 * minRivalPatience)
		}
		if replies[1] != "$1\r\n5\r\n" {
			t.Errorf("a read after %s and an acknowledged change returns %q", first, replies[1])
		}
	}
}
