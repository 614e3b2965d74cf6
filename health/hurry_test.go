package health

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"ringmain/internal/pace"
)

// timeToFall returns how long a hanging server stays up after its first probe, if each takes half a second, and those that end after
// hurriesFrom are hurried. It gives up after a minute.
func timeToFall(hurriesFrom time.Duration, slow bool) (took time.Duration, probes int) {
	d := NewDetector(1, usual, start, func() float64 { return 0.5 })
	first, _ := d.Next()
	for now := first; took < time.Minute; probes++ {
		if next, _ := d.Next(); next.After(now) {
			now = next
		}
		d.Due(now)
		now = now.Add(500 * time.Millisecond)
		took = now.Sub(first)
		if _, changed := d.Probed(now, 0, silent(now), slow); changed {
			break
		}
		if took >= hurriesFrom {
			d.Hurry(now, 0)
		}
	}
	return took, probes
}

func TestHurriedProbesFollowEachOtherWithoutAPause(t *testing.T) {
	for hurriesFrom, want := range map[time.Duration]time.Duration{
		0: 1500 * time.Millisecond, time.Second: 2 * time.Second, time.Hour: 2500 * time.Millisecond,
	} {
		if got, _ := timeToFall(hurriesFrom, false); got != want {
			t.Errorf("hurried from %v on, the server is down after %v, want %v", hurriesFrom, got, want)
		}
	}
}

func TestOnlyAnUnexcusedSilenceIsHurried(t *testing.T) {
	if took, probes := timeToFall(0, true); took < time.Minute || probes > 61 {
		t.Errorf("a slow command costs %d probes in %v", probes, took)
	}
	for _, o := range []Outcome{{Kind: OK}, {Busy, isBusy}, {Busy, isSilent}, {Failed, isLoading}} {
		d, now := NewDetector(1, usual, start, func() float64 { return 0 }), start
		d.Due(now)
		d.Probed(now, 0, o, false)
		if d.Hurry(now, 0); len(d.Due(now)) > 0 {
			t.Errorf("a probe follows %+v at once", o)
		}
	}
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

func TestMonitorHurriesAnAwaitedServerAndTrustsAReturn(t *testing.T) {
	settings := usual
	settings.Interval = time.Hour
	m := NewMonitor(pace.Real{}, NewDetector(1, settings, time.Now(), func() float64 { return 0 }), 1)
	var isBack atomic.Bool
	changes := make(chan Change, 2)
	m.Probe = func(context.Context, int) Outcome {
		if isBack.Load() {
			return Outcome{Kind: OK}
		}
		return Outcome{Failed, isSilent}
	}
	m.Slow, m.Awaited, m.Changed = func(int) bool { return false }, func(int) bool { return true }, func(c Change) { changes <- c }
	ctx, stop := context.WithTimeout(t.Context(), time.Minute)
	ended := make(chan error)
	go func() { ended <- m.Run(ctx) }()
	defer func() {
		stop()
		<-ended
	}()
	for _, want := range []State{Down, Up} {
		select {
		case c := <-changes:
			if c.State != want {
				t.Fatalf("the server is %v, want %v", c.State, want)
			}
		case <-ctx.Done():
			t.Fatalf("the server does not go %v", want)
		}
		isBack.Store(true)
		m.Trust(0)
	}
}
