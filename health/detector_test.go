package health

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"
)

var start = time.Unix(1000, 0)

// usual are the settings of most tests.
var usual = Settings{Interval: time.Second, Fall: 3, Rise: 2, Hold: time.Second, HoldMax: 8 * time.Second, Slow: 30 * time.Second}

// simulation runs a Detector with one server in virtual time. Every probe gets the outcome that the
// server has at this time.
type simulation struct {
	*testing.T
	d       *Detector // of the server with index 0
	now     time.Time
	server  func(now time.Time) Outcome
	changes []Change
	probes  int
	slow    bool // the server may be executing a slow command
}

func newSimulation(t *testing.T, s Settings) *simulation {
	return &simulation{T: t, d: NewDetector(1, s, start, func() float64 { return 0.5 }), now: start, server: healthy}
}

func healthy(time.Time) Outcome { return Outcome{Kind: OK} }
func silent(time.Time) Outcome  { return Outcome{Failed, "does not answer"} }
func busy(time.Time) Outcome    { return Outcome{Busy, "is busy with a script"} }

// pass advances the time in small steps.
func (c *simulation) pass(d time.Duration) {
	for end := c.now.Add(d); c.now.Before(end); c.now = c.now.Add(10 * time.Millisecond) {
		for _, i := range c.d.Due(c.now) {
			c.probes++
			if change, changed := c.d.Probed(c.now, i, c.server(c.now), c.slow); changed {
				c.changes = append(c.changes, change)
			}
		}
	}
}

// expect checks the state and the number of changes so far.
func (c *simulation) expect(want State, changes int) {
	c.Helper()
	if got := c.d.Verdict(0); got.State != want || len(c.changes) != changes {
		c.Fatalf("after %v: %v after %d changes, want %v after %d", c.now.Sub(start), got, len(c.changes), want, changes)
	}
}

func TestServerGoesDownAndUpAfterProbesInARow(t *testing.T) {
	c := newSimulation(t, usual)
	c.pass(10 * time.Second)
	c.expect(Up, 0)
	c.server = silent
	c.pass(2100 * time.Millisecond)
	c.expect(Up, 0)
	c.pass(time.Second)
	c.expect(Down, 1)
	if v := c.d.Verdict(0); v.Reason != "does not answer" || v.Falls != 1 {
		t.Errorf("the verdict is %+v", v)
	}
	c.server = healthy
	c.pass(1100 * time.Millisecond)
	c.expect(Down, 1)
	c.pass(time.Second)
	c.expect(Up, 2)
	if c.probes > 20 {
		t.Errorf("%d probes in %v", c.probes, c.now.Sub(start))
	}
}

func TestSuccessfulProbeResetsTheFailures(t *testing.T) {
	c := newSimulation(t, usual)
	n := 0
	c.server = func(now time.Time) Outcome {
		if n++; n%3 == 0 {
			return healthy(now)
		}
		return silent(now)
	}
	c.pass(time.Minute)
	c.expect(Up, 0)
}

func TestOneFailedProbeIsEnoughIfConnectionsAreRefused(t *testing.T) {
	c := newSimulation(t, usual)
	c.pass(2 * time.Second)
	c.server = func(time.Time) Outcome { return Outcome{Failed, "refuses connections"} }
	c.d.Suspect(c.now, 0, true)
	c.pass(2 * suspectDelay)
	c.expect(Down, 1)

	c = newSimulation(t, usual)
	c.pass(2 * time.Second)
	c.d.Suspect(c.now, 0, true) // but the next probe succeeds
	c.pass(2 * suspectDelay)
	c.expect(Up, 0)
}

func TestManySuspicionsCauseFewProbes(t *testing.T) {
	c := newSimulation(t, usual)
	c.pass(2 * time.Second)
	c.probes = 0
	for range 1000 {
		c.d.Suspect(c.now, 0, false)
		c.pass(10 * time.Millisecond)
	}
	if most := int(10*time.Second/suspectDelay) + 1; c.probes > most {
		t.Errorf("%d probes in 10 s, at most %d", c.probes, most)
	}
	c.expect(Up, 0)
}

func TestBusyServerIsDownAfterTheSlowTimeout(t *testing.T) {
	c := newSimulation(t, usual)
	c.server = busy
	c.pass(29 * time.Second)
	c.expect(Up, 0)
	c.server = healthy
	c.pass(2 * time.Second)
	c.server = busy
	c.pass(29 * time.Second)
	c.expect(Up, 0)
	c.pass(5 * time.Second)
	c.expect(Down, 1)
}

func TestSilentServerIsNotDownDuringASlowCommand(t *testing.T) {
	c := newSimulation(t, usual)
	c.server = silent
	c.slow = true
	c.pass(20 * time.Second)
	c.expect(Up, 0)
	c.slow = false
	c.pass(4 * time.Second)
	c.expect(Down, 1)
}

func TestRepeatedFailuresKeepAServerDownLonger(t *testing.T) {
	c := newSimulation(t, usual)
	var held []time.Duration
	for range 6 {
		fell := len(c.changes)
		c.server = silent
		for len(c.changes) == fell {
			c.pass(10 * time.Millisecond)
		}
		at := c.now
		c.server = healthy
		for len(c.changes) == fell+1 {
			c.pass(10 * time.Millisecond)
		}
		held = append(held, c.now.Sub(at))
	}
	for i := 1; i < len(held); i++ {
		if held[i] < held[i-1]-time.Second {
			t.Errorf("held for %v", held)
		}
	}
	if last := held[len(held)-1]; last < usual.HoldMax || last > usual.HoldMax+2*usual.Interval {
		t.Errorf("held for %v, at most %v", held, usual.HoldMax)
	}
	c.pass(stableFactor*usual.HoldMax + time.Second)
	c.server = silent
	c.pass(4 * time.Second)
	c.server = healthy
	c.pass(usual.Hold + time.Duration(usual.Rise)*usual.Interval + time.Second)
	c.expect(Up, 14) // seven failures and recoveries
}

func TestFlappingServerChangesItsStateRarely(t *testing.T) {
	s := usual
	s.HoldMax = time.Minute
	c := newSimulation(t, s)
	c.server = func(now time.Time) Outcome {
		if now.Sub(start)/(500*time.Millisecond)%2 == 0 {
			return healthy(now)
		}
		return Outcome{Failed, "refuses connections"}
	}
	for range 60 * 20 {
		c.d.Suspect(c.now, 0, true)
		c.pass(50 * time.Millisecond)
	}
	if len(c.changes) > 12 { // hold times of 1+2+4+8+16+32 s: six failures
		t.Errorf("%d changes in a minute: %v", len(c.changes), c.changes)
	}
}

// probeCounts has the counts that can justify a change of the state.
type probeCounts struct {
	bad     int  // probes without success since the last successful one, or since the last change
	good    int  // successful probes in a row
	refused bool // connections were refused since the last successful probe
}

// add counts a probe.
func (c *probeCounts) add(kind Kind) {
	switch kind {
	case OK:
		c.bad, c.good, c.refused = 0, c.good+1, false
	case Failed:
		c.bad, c.good = c.bad+1, 0
	case Busy: // counts as a failure after Settings.Slow
		c.bad++
	}
}

// brokenRule returns the rule that a change of the state breaks, or "". kind is that of the probe before the change.
func (c *probeCounts) brokenRule(s Settings, now time.Time, before Verdict, kind Kind, change Change) string {
	switch {
	case change.State == before.State:
		return fmt.Sprintf("from %v to %v", before, change)
	case change.State == Down && kind == OK:
		return "down after a good probe"
	case change.State == Down && c.bad < s.Fall && !c.refused:
		return fmt.Sprintf("down after %d bad probes", c.bad)
	case change.State == Up && (c.good < s.Rise || now.Sub(before.Since) < s.Hold):
		return fmt.Sprintf("up after %d good probes and %v", c.good, now.Sub(before.Since))
	}
	return ""
}

// TestDetectorKeepsItsRulesWithRandomInput uses random outcomes and signals.
func TestDetectorKeepsItsRulesWithRandomInput(t *testing.T) {
	outcomes := []Outcome{{Kind: OK}, {Kind: OK}, {Failed, "x"}, {Failed, "x"}, {Busy, "y"}}
	for seed := range uint64(2000) {
		rng := rand.New(rand.NewPCG(seed, 1))
		s := Settings{
			Interval: time.Duration(1+rng.IntN(20)) * 100 * time.Millisecond, Fall: 1 + rng.IntN(4), Rise: 1 + rng.IntN(4),
			Hold: time.Duration(rng.IntN(30)) * 100 * time.Millisecond, HoldMax: time.Minute, Slow: 3 * time.Second,
		}
		d := NewDetector(1, s, start, rng.Float64)
		now, counts := start, probeCounts{}
		for range 300 {
			now = now.Add(time.Duration(rng.IntN(500)) * time.Millisecond)
			if rng.IntN(4) == 0 {
				refused := rng.IntN(2) == 0
				d.Suspect(now, 0, refused)
				counts.refused = counts.refused || refused
			}
			before := d.Verdict(0)
			for range d.Due(now) {
				o := outcomes[rng.IntN(len(outcomes))]
				change, changed := d.Probed(now, 0, o, false)
				counts.add(o.Kind)
				if !changed {
					continue
				}
				if rule := counts.brokenRule(s, now, before, o.Kind, change); rule != "" {
					t.Fatalf("seed %d: %s", seed, rule)
				}
				counts.bad = 0
			}
			if at, ok := d.Next(); !ok || at.Sub(now) > 2*s.Interval {
				t.Fatalf("seed %d: no probe is planned", seed)
			}
		}
	}
}

func TestFirstProbeDecidesAfterStartDown(t *testing.T) {
	c := newSimulation(t, usual)
	c.d.StartDown(0, "is new")
	c.expect(Down, 0)
	c.server = busy // so the probe shows neither that the server is up nor that it is down
	c.pass(500 * time.Millisecond)
	if c.expect(Down, 0); c.probes != 1 {
		t.Errorf("%d probes at once", c.probes)
	}
	c.server = healthy
	c.pass(1100 * time.Millisecond)
	c.expect(Up, 1)
	c.server = silent
	c.pass(2 * time.Second)
	c.expect(Up, 1)

	c = newSimulation(t, usual)
	c.d.StartDown(0, "is new")
	c.server = silent
	c.pass(10 * time.Millisecond)
	if c.expect(Down, 1); c.changes[0].Reason != "does not answer" {
		t.Errorf("the verdict is %+v", c.changes[0])
	}
	c.server = healthy
	c.pass(4 * time.Second)
	c.expect(Up, 2)
}

func TestReplacedServerIsUpAndProbedAtOnce(t *testing.T) {
	c := newSimulation(t, usual)
	c.server = silent
	c.pass(4 * time.Second)
	c.expect(Down, 1)
	c.server = healthy
	if v := c.d.Replaced(c.now, 0, "has moved"); v != (Verdict{Since: c.now, Reason: "has moved"}) || v != c.d.Verdict(0) {
		t.Errorf("the verdict is %+v", v)
	}
	c.probes = 0
	c.pass(10 * time.Millisecond)
	if c.probes != 1 {
		t.Errorf("%d probes", c.probes)
	}
	c.expect(Up, 1)
	c.server = silent
	c.pass(4 * time.Second)
	c.expect(Down, 2) // and the server stays down for the time Hold
	c.server = healthy
	c.pass(usual.Hold / 2)
	c.expect(Down, 2)
}

func TestUnprovenReplacementIsDownUntilItsFirstProbe(t *testing.T) {
	c := newSimulation(t, usual)
	if v := c.d.ReplacedByUnproven(c.now, 0, "is new"); v.State != Down || v.Reason != "is new" {
		t.Errorf("the verdict is %+v", v)
	}
	c.pass(10 * time.Millisecond)
	c.expect(Up, 1)
}

func TestRetiredServerIsNotProbedUntilItIsReplaced(t *testing.T) {
	c := newSimulation(t, usual)
	c.d.Retire(0)
	c.probes = 0
	c.d.Suspect(c.now, 0, true)
	if at, ok := c.d.Next(); ok {
		t.Errorf("it is probed at %v", at)
	}
	c.pass(4 * time.Second)
	if c.probes != 0 {
		t.Errorf("%d probes", c.probes)
	}
	c.d.Replaced(c.now, 0, "has come")
	c.pass(10 * time.Millisecond)
	if c.probes != 1 {
		t.Errorf("%d probes of the other one", c.probes)
	}
}

// Each probe takes its whole timeout. This must not make the interval longer, which is the time from the start of one probe
// to the start of the next.
func TestHangingServerIsDownAfterFallIntervalsAndATimeout(t *testing.T) {
	const timeout = 500 * time.Millisecond
	for _, random := range []float64{0, 0.5, 0.999} {
		d := NewDetector(1, usual, start, func() float64 { return random })
		now, probeEnds := start, time.Time{}
		for d.Verdict(0).State == Up && now.Before(start.Add(time.Minute)) {
			now = now.Add(10 * time.Millisecond)
			if len(d.Due(now)) > 0 {
				probeEnds = now.Add(timeout)
			}
			if now.Equal(probeEnds) {
				d.Probed(now, 0, silent(now), false)
			}
		}
		intervals := time.Duration(1.1 * float64(time.Duration(usual.Fall)*usual.Interval)) // with the longest jitter
		if took := now.Sub(start); took > intervals+timeout+20*time.Millisecond {
			t.Errorf("it took %v", took)
		}
	}
}

func TestServerThatRejectedTheLoginIsUpAfterTheFirstSuccess(t *testing.T) {
	c := newSimulation(t, usual)
	c.server = func(time.Time) Outcome { return Outcome{Failed, rejectsPassword} }
	c.pass(5 * time.Second)
	c.expect(Down, 1)
	c.server = healthy
	c.d.Suspect(c.now, 0, false)
	c.pass(2 * suspectDelay)
	c.expect(Up, 2)
	c.server = silent
	c.pass(5 * time.Second)
	c.expect(Down, 3)
	c.server = func(time.Time) Outcome { return Outcome{Failed, rejectsPassword} }
	c.pass(time.Second)
	c.server = healthy
	c.d.Suspect(c.now, 0, false)
	c.pass(2 * suspectDelay)
	c.expect(Down, 3) // it was down for another reason, too
}

func TestManyServersAreProbedInBatchesAtTheUsualInterval(t *testing.T) {
	const servers = 100
	d := NewDetector(servers, usual, start, rand.New(rand.NewPCG(1, 1)).Float64)
	last, wakeUps := make([]time.Time, servers), 0
	for now := start; now.Before(start.Add(12 * time.Second)); now, _ = d.Next() {
		if !now.Before(start.Add(2 * time.Second)) {
			wakeUps++
		}
		for _, i := range d.Due(now) {
			if gap := now.Sub(last[i]); !last[i].IsZero() && (gap < 900*time.Millisecond || gap > 1100*time.Millisecond) {
				t.Fatalf("server %d is probed after %v", i, gap)
			}
			last[i] = now
			d.Probed(now, i, healthy(now), false)
		}
	}
	if wakeUps != 10*batches {
		t.Errorf("probes begin at %d moments in 10 s", wakeUps)
	}
}
