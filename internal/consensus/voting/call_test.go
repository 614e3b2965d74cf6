package voting

import (
	"slices"
	"testing"
	"time"
)

// newRunningFixture returns a fixture whose Set has started, with all servers voting.
func newRunningFixture(t *testing.T) *fixture {
	f := newFixture(t, 3, FsyncAlways).initialised()
	f.set.Start()
	for _, m := range f.models {
		m.commands = nil
	}
	return f
}

func TestScriptTextIsSentOnce(t *testing.T) {
	f := newRunningFixture(t)
	m := f.models[0]
	expect := func(when string, want ...string) {
		t.Helper()
		if !slices.Equal(m.commands, want) {
			t.Errorf("%s, the server got %q, want %q", when, m.commands, want)
		}
		m.commands = nil
	}
	f.call(0, vote)
	f.call(0, vote)
	expect("for two votes", "EVAL", "EVALSHA")
	m.scripts = map[string]string{} // SCRIPT FLUSH
	if a := f.call(0, vote); a.Outcome != Done {
		t.Errorf("after SCRIPT FLUSH: %+v", a)
	}
	expect("after SCRIPT FLUSH", "EVALSHA", "EVAL")
	f.restart(0, m.keys)
	m.commands = nil
	f.call(0, vote)
	expect("after a restart", "EVAL")
}

func TestCallEndsAtItsTimeout(t *testing.T) {
	f := newRunningFixture(t)
	f.models[0].silent = true
	var got []Answer
	f.set.Call(Call{Script: vote, Within: 5 * time.Millisecond}, func(a Answer) { got = append(got, a) })
	f.clock.pass(4 * time.Millisecond)
	if len(got) != 0 {
		t.Fatalf("too early: %+v", got)
	}
	f.clock.pass(time.Millisecond)
	if len(got) != 1 || got[0].Outcome != Unknown || got[0].Reason != "did not answer within 5ms" {
		t.Fatalf("got %+v", got)
	}
	if text := f.set.Missing(Vote); text != `2/3 servers of quorum "safe" can vote: s0 did not answer within 5ms` {
		t.Errorf("missing: %s", text)
	}
	f.models[0].answer()
	if len(got) != 1 {
		t.Errorf("done was called again: %+v", got)
	}
	f.expectBarred(0, Vote, "")
}

func TestFailedRequestIsUnknownOnlyIfSent(t *testing.T) {
	f := newRunningFixture(t)
	for _, test := range []struct {
		sent bool
		want Outcome
	}{{true, Unknown}, {false, NotDone}} {
		f.set.Link = failingLink{f, test.sent}
		if a := f.call(0, vote); a.Outcome != test.want || a.Reason != "was cut off" {
			t.Errorf("%+v: %+v", test, a)
		}
	}
}

// failingLink is a Link on which every request fails.
type failingLink struct {
	*fixture
	sent bool
}

func (f failingLink) Send(_ int, _ []byte, to Receiver) { to.Failed(f.sent, "was cut off") }

func TestErrorRepliesTellWhetherScriptRan(t *testing.T) {
	for text, want := range map[string]Outcome{
		"OOM command not allowed":             NotDone,
		"LOADING Redis is loading":            NotDone,
		"BUSY Redis is busy running a script": NotDone,
		"READONLY You can't write":            NotDone,
		"MISCONF Errors writing to the AOF":   NotDone,
		"NOREPLICAS Not enough":               NotDone,
		"ERR user_script:3: attempt to":       Unknown,
		"WRONGTYPE Operation against a key":   Unknown,
	} {
		f := newRunningFixture(t)
		f.models[0].refuses["EVAL"] = text
		if a := f.call(0, vote); a.Outcome != want || a.Reason != "refuses the script vote: "+text {
			t.Errorf("%s: %+v", text, a)
		}
	}
}

// A server executes a vote, but is restarted before its answer arrives.
func TestAnswerFromEarlierProcessDoesNotCount(t *testing.T) {
	f := newRunningFixture(t)
	f.models[0].silent = true
	var got []Answer
	f.set.Call(Call{Script: vote}, func(a Answer) { got = append(got, a) })
	held := f.models[0].heldReplies
	f.models[0].heldReplies, f.models[0].silent = nil, false
	f.restart(0, f.models[0].keys)
	for _, release := range held {
		release()
	}
	if len(got) != 1 || got[0].Outcome != Unknown {
		t.Errorf("got %+v", got)
	}
	f.expectBarred(0, Vote, "")
}

// A server loses its keys while two calls are in progress. Both replies show its new identity, so neither call was
// executed.
func TestCallsInProgressMeetNewIdentity(t *testing.T) {
	f := newFixture(t, 3, None)
	f.set.Start()
	f.clock.pass(20 * time.Second)
	m := f.models[0]
	m.keys = map[string]string{}
	m.silent = true
	for range 2 {
		f.set.Call(Call{Script: vote}, func(a Answer) {
			if a.Outcome != NotDone {
				t.Errorf("got %+v", a)
			}
		})
	}
	m.answer()
	f.expectBarred(0, Vote, "does not vote on locks for another 12 s: it has a new identity")
}

func TestInvalidAnswersDoNotCount(t *testing.T) {
	for _, reply := range []string{
		":1\r\n", "*0\r\n", "+OK\r\n", "$-1\r\n", "*1\r\n$2\r\nok\r\n", "*3\r\n$2\r\nok\r\n$1\r\nx\r\n$1\r\n0\r\n",
		"*3\r\n$2\r\nok\r\n$1\r\n5\r\n$7\r\n1000000\r\n", "*3\r\n$2\r\nok\r\n$2\r\n-5\r\n$1\r\n1\r\n",
		"*3\r\n$2\r\nok\r\n$19\r\n9223372036854775807\r\n$1\r\n1\r\n", "*3\r\n$3\r\nwho\r\n$1\r\n5\r\n$1\r\n1\r\n",
		"*4\r\n$2\r\nok\r\n$1\r\n5\r\n$1\r\n1\r\n*1\r\n:1\r\n",
	} {
		f := newRunningFixture(t)
		f.set.Link = constantLink{f, reply}
		if a := f.call(0, vote); a.Outcome != Unknown {
			t.Errorf("%q: %+v", reply, a)
		}
	}
}

// constantLink is a Link that always returns the same reply.
type constantLink struct {
	*fixture
	reply string
}

func (s constantLink) Send(_ int, _ []byte, to Receiver) { to.Replied([]byte(s.reply)) }

func TestCallsInProgressAreLimited(t *testing.T) {
	f := newRunningFixture(t)
	f.models[0].silent = true
	refused := 0
	for range maxCalls + 3 {
		f.set.Call(Call{Script: read}, func(a Answer) {
			if a.Outcome == NotDone {
				refused++
			}
		})
	}
	if refused != 3 {
		t.Errorf("%d of %d calls are refused, want 3", refused, maxCalls+3)
	}
	f.models[0].answer()
	if a := f.call(0, read); a.Outcome != Done {
		t.Errorf("afterwards: %+v", a)
	}
}
