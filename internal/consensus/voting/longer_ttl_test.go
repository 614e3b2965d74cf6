package voting

import (
	"testing"
	"time"

	"ringmain/internal/consensus/terms"
)

// termsWith returns terms with the patterns a:* and b:*.
func termsWith(a, b time.Duration) terms.Terms {
	rule := func(ttl time.Duration) terms.Rule { return terms.Rule{Kind: terms.Lock, MaxTTL: ttl, Drift: 0.01} }
	return terms.Terms{Persistent: true, Patterns: []terms.Pattern{{Keys: "a:*", Rule: rule(a)}, {Keys: "b:*", Rule: rule(b)}}}
}

// startBeside starts a proxy with a max_ttl of 10 s for a:* alone, whose servers store theirs.
func startBeside(t *testing.T, theirs terms.Terms, prepare func(first *model)) *fixture {
	own := termsWith(10*time.Second, 0)
	own.Patterns = own.Patterns[:1]
	f := newFixture(t, 3, FsyncAlways, func(s *Settings) {
		s.Terms, s.Hash, s.ClientKey = own.String(), terms.Hash(own.String()), func(name string) (string, bool) { return name, true }
	}).initialised()
	for _, m := range f.models {
		m.keys[TermsKey], m.keys[SettingsKey] = theirs.String(), terms.Hash(theirs.String())
	}
	prepare(f.models[0])
	f.set.Start()
	return f
}

func TestClockWatchCoversTheLongerMaxTTL(t *testing.T) {
	for _, c := range []struct {
		name       string
		a, b, want time.Duration
	}{
		{"a longer limit", time.Minute, time.Second, time.Minute},
		{"beside a longer pattern, whose locks a:* may have had without a pause", time.Minute, time.Hour, time.Hour},
		{"only a further pattern", 10 * time.Second, time.Hour, 10 * time.Second},
	} {
		f := startBeside(t, termsWith(c.a, c.b), func(*model) {})
		if got := f.set.servers[2].clockWatch.maxAnchorAge; got != c.want || f.set.LockLife() != Quarantine(c.want, 0.01) {
			t.Errorf("%s: the watch covers %v, and the quarantine %v", c.name, got, f.set.LockLife())
		}
	}
}

// By its own limit, the quarantine has ended before the proxy has read the terms.
func TestNewProxyWaitsForTheLongerLocksThatARestartHasLost(t *testing.T) {
	f := startBeside(t, termsWith(time.Minute, time.Second), func(m *model) {
		m.began, m.info = time.Hour-21*time.Second, "unexpected_error_replies:1\r\n"
	})
	f.expectBarred(0, Vote, "does not vote on locks for another 42 s: it "+droppedWrites)
	f.expectBarred(1, Vote, "")
}

func TestShorterClockWatchReportsNoEarlierDrift(t *testing.T) {
	w := newWatch()
	for now := time.Duration(0); now < time.Minute; now += time.Second {
		if now == 50*time.Second {
			w.cover(time.Second)
		}
		if jump := w.add(at(now, now/200, 0, 0)); jump != 0 {
			t.Fatalf("a jump by %v after %v", jump, now)
		}
	}
}

func TestLongerTTLsAreOnlyToldIfNothingElseDiffers(t *testing.T) {
	theirs := termsWith(time.Minute, time.Second)
	if got := startBeside(t, theirs, func(*model) {}).set.LongerTTLs(); got != nil {
		t.Errorf("with a further pattern: %v", got)
	}
	theirs.Patterns = theirs.Patterns[:1]
	if got := startBeside(t, theirs, func(*model) {}).set.LongerTTLs(); len(got) != 1 || got["a:*"] != time.Minute {
		t.Errorf("with only a longer max_ttl: %v", got)
	}
}
