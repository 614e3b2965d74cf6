package counter

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"ringmain/internal/consensus/misfit"
)

// delayedFixture is a fixture with servers whose answers the test releases.
type delayedFixture struct {
	*fixture
	late    *delayedServers
	replies []string // in order of arrival
}

// newDelayedFixture returns a delayedFixture whose counter a is 5. Its engine was created afterwards, so it has not
// cached the counter's state.
func newDelayedFixture(t *testing.T) *delayedFixture {
	f := newFixture(3)
	if got := f.do("set a 5"); got != "+OK " {
		t.Fatal(got)
	}
	d := &delayedFixture{fixture: f, late: &delayedServers{reliableServers: f.reliableServers}}
	f.engine = New(Settings{Patterns: f.engine.patterns}, d.late, f.clock, rand.New(rand.NewPCG(3, 4)), 8)
	return d
}

func (d *delayedFixture) send(line string) {
	d.engine.Do(command(line), func(reply []byte, _ *misfit.Error) { d.replies = append(d.replies, strings.TrimSpace(string(reply))) })
}

// INCR is sent, and 1.5 s later DECR. The servers refuse the first round, so the next one has both commands. Before the
// servers answer, the 2 s for INCR are over, and it gets NOQUORUM. Therefore only DECR may change the counter, from 5
// to 4.
func TestRefusedChangeDoesNotAffectOtherReplies(t *testing.T) {
	f := newDelayedFixture(t)
	f.send("incr a")
	f.clock.pass(1500 * time.Millisecond)
	f.send("decr a") // waits for the first round
	copy(f.barred, []string{"down", "down", "down"})
	f.late.answerPending()
	clear(f.barred)
	f.clock.pass(2 * maxRetry) // both are now in the same round
	f.clock.pass(500 * time.Millisecond)
	f.late.answer()
	f.send("get a")
	f.late.answer()
	if len(f.replies) != 3 || !strings.HasPrefix(f.replies[0], "-NOQUORUM") || !slices.Equal(f.replies[1:], []string{":4", "$1\r\n4"}) {
		t.Errorf("got %q", f.replies)
	}
}

func TestCommandWithoutEffectCreatesNoRegister(t *testing.T) {
	f := newFixture(3)
	for _, line := range []string{"del a", "unlink a b", "getdel a", "set a 1 xx", "set a 1 xx get", "get a", "exists a"} {
		if got := f.do(line); got != ":0 " && got != "$-1 " {
			t.Errorf("%s: %q", line, got)
		}
	}
	for i, a := range f.acceptors {
		if len(a.Keys) > 0 {
			t.Errorf("server %d has %v", i, a.Keys)
		}
	}
}

// The commands that have no effect on a missing counter must still change an existing one.
func TestConditionalCommandsChangeExistingCounter(t *testing.T) {
	d := newDelayedFixture(t)
	d.engine.servers = d.reliableServers
	for _, step := range [][2]string{{"set a 6 xx get", "$1\r\n5"}, {"get a", "$1\r\n6"}, {"getdel a", "$1\r\n6"}, {"del a", ":0"}, {"set a 1 xx", "$-1"},
		{"incr a", ":1"}, {"del a", ":1"}, {"exists a", ":0"}} {
		d.replies = nil
		d.send(step[0])
		d.clock.pass(3 * minRivalPatience)
		if !slices.Equal(d.replies, step[1:]) {
			t.Errorf("%s: %q, want %q", step[0], d.replies, step[1])
		}
	}
}

// A rival's DEL has only reached the third server. SETNX builds on it, and is only accepted there, too. The other two servers still agree
// on 5, so SETNX replies 0. Then its 7 must never come back from the third server.
func TestReplyWithoutEffectOutlastsAnEarlierAttempt(t *testing.T) {
	d := newDelayedFixture(t)
	five := d.acceptors[d.engine.firstServer([]byte(registerA))].Keys[registerA]
	deletion := ballot{100, 5}
	d.acceptors[0].Keys[registerA], d.acceptors[1].Keys[registerA] = five, five
	d.acceptors[2].Keys[registerA] = ballot{101, 5}.String() + deletion.String() + "- 2"
	d.engine.highestBallot = 1000

	d.barred[0] = "down"
	d.send("setnx a 7")
	d.late.answerPending()
	d.barred[1] = "down"
	d.late.answer()
	if !strings.Contains(d.acceptors[2].Keys[registerA][ValueOffset:], "7 3") {
		t.Fatalf("the third server has %q", d.acceptors[2].Keys[registerA])
	}
	copy(d.barred, []string{"", "", "down"})
	d.clock.pass(maxRetry)
	for len(d.replies) == 0 {
		d.late.answerPending()
	}

	copy(d.barred, []string{"down", "", ""})
	d.engine = New(Settings{Patterns: d.engine.patterns}, d.reliableServers, d.clock, rand.New(rand.NewPCG(5, 6)), 9)
	d.send("incr a")
	if d.clock.pass(time.Second); !slices.Equal(d.replies, []string{":0", ":6"}) {
		t.Errorf("got %q", d.replies)
	}
}
