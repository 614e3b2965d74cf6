package delay

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestClockLeavesOutAStandstill(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c Clock
		c.Now()
		for range 10 {
			time.Sleep(Tick)
			c.Now()
		}
		time.Sleep(time.Minute)
		if got, want := c.Now(), 10*Tick+longestStep; got != want {
			t.Errorf("the process has run for %v, want %v", got, want)
		}
	})
}

func TestPeakRisesAtOnceFallsGraduallyAndIgnoresOutages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var p Peak
		for _, d := range []time.Duration{time.Second, time.Millisecond, time.Minute} {
			if p.Note(d); p.Value() != time.Second {
				t.Errorf("after %v, the peak is %v", d, p.Value())
			}
		}
		if time.Sleep(2 * halfLife); p.Value() != time.Second/4 {
			t.Errorf("after two half-lives, the peak is %v", p.Value())
		}
	})
}

const timeout = 500 * time.Millisecond

// ask sends a request to a server that needs some time. It returns how long the caller has waited.
func ask(w *Waiter, server string, needs time.Duration, running *atomic.Int32) (time.Duration, error) {
	began := time.Now()
	err := w.Do(context.Background(), server, timeout, func(ctx context.Context) error {
		running.Add(1)
		defer running.Add(-1)
		select {
		case <-time.After(needs):
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	})
	return time.Since(began), err
}

func TestLateAnswerGivesOnlyItsServerMoreTimeForAWhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var w Waiter
		defer w.Close()
		const slow = 2 * time.Second
		expect := func(what, server string, wantWait time.Duration, want error) {
			t.Helper()
			if waited, err := ask(&w, server, slow, new(atomic.Int32)); waited.Round(Tick) != wantWait || !errors.Is(err, want) {
				t.Errorf("%s: %v after %v, want %v after %v", what, err, waited, want, wantWait)
			}
		}
		expect("the first request", "a", timeout, ErrLate)
		time.Sleep(slow)
		expect("the next one", "a", slow, nil)
		expect("and the next", "a", slow, nil)
		expect("another server", "b", timeout, ErrLate)
		time.Sleep(10 * halfLife)
		expect("much later", "a", timeout, ErrLate)
	})
}

func TestDeadServerGetsNoMoreTimeAndHoldsFewRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var w Waiter
		var running atomic.Int32
		for i := range 40 {
			waited, err := ask(&w, "a", time.Hour, &running)
			if synctest.Wait(); waited != timeout || !errors.Is(err, ErrLate) || running.Load() > maxAbandoned {
				t.Fatalf("request %d: %v after %v, and %d go on", i, err, waited, running.Load())
			}
		}
		if w.Close(); running.Load() != 0 {
			t.Errorf("%d requests go on after Close", running.Load())
		}
	})
}
