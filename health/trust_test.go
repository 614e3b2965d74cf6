package health

import (
	"context"
	"testing"
	"time"

	"ringmain/internal/pace"
)

func TestDistrustedServerIsDownAtOnceAndReturnsLikeAnyOther(t *testing.T) {
	c := newSimulation(t, usual)
	c.pass(5 * time.Second)
	if change, changed := c.d.Distrust(c.now, 0); !changed || change.State != Down || !Silent(change.Reason) {
		t.Fatalf("the change is %+v, %v", change, changed)
	}
	if _, changed := c.d.Distrust(c.now, 0); changed {
		t.Error("one silence counts twice")
	}
	if c.pass(usual.Hold - time.Millisecond); c.d.Verdict(0).State != Down {
		t.Error("the server is up before the end of its hold")
	}
	c.pass(2 * usual.Interval)
	c.expect(Up, 1)
}

func TestTrustedServerIsUpButItsFallsAreRemembered(t *testing.T) {
	c := newSimulation(t, usual)
	if _, changed := c.d.Trust(c.now, 0); changed || len(c.d.Due(c.now)) > 0 {
		t.Error("trust in a healthy server has an effect")
	}
	c.server = silent
	c.d.Suspect(c.now, 0, true)
	c.pass(time.Second)
	c.expect(Down, 1)
	if change, changed := c.d.Trust(c.now, 0); !changed || change.State != Up || change.Falls != 1 {
		t.Fatalf("the change is %+v, %v", change, changed)
	}
	probes := c.probes
	if c.pass(10 * time.Millisecond); c.probes != probes+1 {
		t.Error("no probe follows at once")
	}
	c.expect(Up, 1) // the refusal is forgotten
	c.d.Suspect(c.now, 0, true)
	c.pass(100 * time.Millisecond)
	c.expect(Down, 2)
	c.server = healthy
	c.pass(2200 * time.Millisecond)
	c.expect(Down, 2)
}

func TestMonitorPassesOnDistrustAndTrust(t *testing.T) {
	settings := usual
	settings.Interval = time.Hour
	m := NewMonitor(pace.Real{}, NewDetector(1, settings, time.Now(), func() float64 { return 0 }), 1)
	changes := make(chan Change, 2)
	m.Probe = func(context.Context, int) Outcome { return Outcome{Kind: OK} }
	m.Slow, m.Changed = func(int) bool { return false }, func(c Change) { changes <- c }
	ctx, stop := context.WithTimeout(t.Context(), time.Minute)
	ended := make(chan error)
	go func() { ended <- m.Run(ctx) }()
	defer func() {
		stop()
		<-ended
	}()
	m.Distrust(0)
	for _, want := range []State{Down, Up} {
		select {
		case c := <-changes:
			if c.State != want {
				t.Fatalf("the server is %v, want %v", c.State, want)
			}
		case <-ctx.Done():
			t.Fatalf("the server does not go %v", want)
		}
		m.Trust(0)
	}
}
