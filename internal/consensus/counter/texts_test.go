package counter

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"ringmain/internal/consensus/voting"
	"ringmain/internal/testkit/registers"
)

// swap replaces a text and returns its new revision.
func swap(t *testing.T, e *Engine, name string, revision uint64, text string) (next uint64) {
	t.Helper()
	answered := false
	e.Swap(name, revision, text, func(n uint64, err error) {
		if next, answered = n, true; err != nil {
			t.Fatal(err)
		}
	})
	if e.clock.(*manualClock).pass(time.Second); !answered {
		t.Fatal("no answer")
	}
	return next
}

// expectText checks a text and its revision.
func expectText(t *testing.T, e *Engine, name, text string, revision uint64) {
	t.Helper()
	answered := false
	e.Load(name, func(got string, r uint64, err error) {
		if answered = true; got != text || r != revision || err != nil {
			t.Errorf("%s is %.20q at revision %d (%v), want %.20q at %d", name, got, r, err, text, revision)
		}
	})
	if e.clock.(*manualClock).pass(time.Second); !answered {
		t.Fatal("no answer")
	}
}

func TestTextIsReplacedOnlyAtItsRevision(t *testing.T) {
	f := newFixture(3)
	other := New(Settings{TextDeadline: time.Second}, f.reliableServers, f.clock, rand.New(rand.NewPCG(3, 4)), 8)
	expectText(t, other, "plan", "", 0) // so this engine remembers that there is no text
	for _, step := range []struct {
		e        *Engine
		revision uint64
		text     string
		next     uint64 // the new revision, or 0 if the text must not be replaced
	}{
		{f.engine, 1, "too early", 0}, {f.engine, 0, "one", 1}, {other, 0, "late", 0}, {other, 1, "two", 2}, {f.engine, 1, "late", 0},
		{f.engine, 2, "", 3}, {f.engine, 3, "line\nline", 4}, {other, 4, strings.Repeat("long ", 20_000), 5},
	} {
		if next := swap(t, step.e, "plan", step.revision, step.text); next != step.next {
			t.Errorf("replacing revision %d with %.20q: got revision %d, want %d", step.revision, step.text, next, step.next)
		}
		if step.next > 0 {
			expectText(t, f.engine, "plan", step.text, step.next)
			expectText(t, other, "plan", step.text, step.next)
		}
	}
	expectText(t, f.engine, "reports", "", 0) // another text has not changed
}

func TestReadingMissingTextCreatesNoKey(t *testing.T) {
	f := newFixture(3)
	expectText(t, f.engine, "plan", "", 0)
	if n := len(f.acceptors[0].Keys); n != 0 {
		t.Errorf("reading a text that does not exist has made %d keys", n)
	}
}

func TestTooLongTextIsRefused(t *testing.T) {
	f := newFixture(3)
	f.engine.Swap("plan", 0, strings.Repeat("x", maxText+1), func(_ uint64, err error) {
		if err == nil {
			t.Error("a text that is too long is accepted")
		}
	})
}

// countingServers count the calls of each script.
type countingServers struct {
	*reliableServers
	calls map[string]int
}

func (s *countingServers) Call(c voting.Call, done func(voting.Answer)) {
	s.calls[c.Script.Name]++
	s.reliableServers.Call(c, done)
}

func TestUnchangedTextIsReadWithoutWrites(t *testing.T) {
	s := &countingServers{newReliableServers(3), map[string]int{}}
	e := New(Settings{TextDeadline: time.Second}, s, &manualClock{}, rand.New(rand.NewPCG(1, 2)), 7)
	expect := func(want map[string]int) {
		t.Helper()
		if !maps.Equal(s.calls, want) {
			t.Errorf("got %v, want %v", s.calls, want)
		}
		clear(s.calls)
	}
	revision := swap(t, e, "plan", 0, "x")
	expect(map[string]int{"counter prepare": 3, "counter accept": 3})
	revision = swap(t, e, "plan", revision, "x")
	expect(map[string]int{"counter accept": 3})
	for range 10 {
		expectText(t, e, "plan", "x", revision)
	}
	expect(map[string]int{"counter text": 20}) // each read asks two of the three servers
	other := New(Settings{TextDeadline: time.Second}, s, &manualClock{}, rand.New(rand.NewPCG(1, 2)), 8)
	expectText(t, other, "plan", "x", revision)
	clear(s.calls)
	swap(t, other, "plan", revision, "y")
	expect(map[string]int{"counter prepare": 3, "counter accept": 3})
	// The servers refuse the ballot that e has kept. So e reads the text again, finds a different revision, and writes
	// nothing.
	swap(t, e, "plan", revision, "z")
	if n := s.calls["counter accept"]; n > 4 {
		t.Errorf("%v for a text that is not replaced", s.calls)
	}
}

func TestRepairedServerGetsTexts(t *testing.T) {
	f, servers := newRepairFixture(10)
	const texts = 9
	long := strings.Repeat("long ", 100_000)
	f.barred[2] = ""
	for i := range texts {
		f.barred[i%2] = "down" // so that neither of the other servers has all texts
		name := fmt.Sprint("text", i)
		revision := swap(t, f.engine, name, 0, "old")
		swap(t, f.engine, name, revision, long)
		f.barred[i%2] = ""
	}
	f.barred[2], f.acceptors[2] = "has no identity", registers.New()
	repaired := false
	r := f.engine.Refill(2, "mark", func(err error) { repaired = err == nil })
	if f.clock.pass(time.Second); !repaired || r.Copied() != 10+texts+2 { // with the registers of a fencing number and of the epoch
		t.Fatalf("repaired: %v, with %d registers", repaired, r.Copied())
	}
	f.barred[2], f.barred[0] = "", "down"
	other := New(Settings{TextDeadline: time.Second}, servers, f.clock, rand.New(rand.NewPCG(3, 4)), 8)
	for i := range texts {
		got := false
		other.Load(fmt.Sprint("text", i), func(text string, revision uint64, err error) { got = text == long && revision == 2 && err == nil })
		if f.clock.pass(maxRetry); !got {
			t.Errorf("text %d is lost", i)
		}
	}
}

// slowDisks are servers that take 10 to 30 ms for a write.
type slowDisks struct {
	*reliableServers
	clock *eventClock
	rng   *rand.Rand
}

func (s *slowDisks) Call(c voting.Call, done func(voting.Answer)) {
	delay := func() time.Duration {
		if c.Script == textScript {
			return 100 * time.Microsecond
		}
		return 5*time.Millisecond + time.Duration(s.rng.Int64N(int64(10*time.Millisecond)))
	}
	s.clock.After(delay(), func() {
		s.reliableServers.Call(c, func(a voting.Answer) { s.clock.After(delay(), func() { done(a) }) })
	})
}

// Three proxies replace the same text again and again, so their rounds collide. None of them may fail for more than two
// seconds on end.
func TestProxiesWithSlowDisksDoNotStarve(t *testing.T) {
	s := &slowDisks{newReliableServers(3), &eventClock{}, rand.New(rand.NewPCG(1, 2))}
	var longest [3]time.Duration // without a successful swap
	for i := range longest {
		e := New(Settings{TextDeadline: 400 * time.Millisecond, NodeTimeout: 400 * time.Millisecond, AtEnd: func(f func()) { s.clock.After(0, f) }},
			s, s.clock, rand.New(rand.NewPCG(uint64(i), 2)), uint64(i+1))
		last := time.Duration(0)
		var next func()
		next = func() {
			e.Load("reports", func(_ string, revision uint64, _ error) {
				e.Swap("reports", revision, "a report", func(after uint64, _ error) {
					if after > 0 {
						longest[i], last = max(longest[i], s.clock.now-last), s.clock.now
					}
					s.clock.After(time.Millisecond, next)
				})
			})
		}
		next()
	}
	s.clock.pass(time.Minute)
	t.Log(longest)
	if d := slices.Max(longest[:]); d > 2*time.Second || slices.Min(longest[:]) == 0 {
		t.Errorf("a proxy has replaced no text for %v", d)
	}
}
