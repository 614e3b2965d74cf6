package pace_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"ringmain/internal/pace"
	"ringmain/internal/testkit/pacetest"
)

// withMonitor calls f in a bubble, with the lock.
func withMonitor(t *testing.T, f func(t *testing.T, m *pace.Monitor)) {
	synctest.Test(t, func(t *testing.T) {
		m := &pace.Monitor{World: pacetest.New()}
		m.Lock()
		defer m.Unlock()
		f(t, m)
	})
}

// after calls f with the lock, after a time.
func after(m *pace.Monitor, d time.Duration, f func()) {
	m.Go(func() {
		m.Sleep(context.Background(), m.World.Clock()+d)
		f()
	})
}

func TestChangedWakesAllWaitersWhoseConditionsHold(t *testing.T) {
	withMonitor(t, func(t *testing.T, m *pace.Monitor) {
		start, level := m.World.Clock(), 0
		for _, awaited := range []int{1, 1, 2} {
			m.Go(func() {
				holds := m.Await(t.Context(), start+time.Minute, func() bool { return level >= awaited })
				if took := m.World.Clock() - start; !holds || took != time.Duration(awaited)*time.Second {
					t.Errorf("the wait for level %d returns %v after %v", awaited, holds, took)
				}
			})
		}
		for range 2 {
			m.Sleep(t.Context(), m.World.Clock()+time.Second)
			level++
			m.Changed()
		}
		m.Join()
	})
}

// An inbox changes without the lock, so also while a condition is being checked.
func TestChangeDuringTheCheckOfAConditionIsNotLost(t *testing.T) {
	withMonitor(t, func(t *testing.T, m *pace.Monitor) {
		start, checks := m.World.Clock(), 0
		m.Await(t.Context(), start+time.Minute, func() bool {
			checks++
			m.Changed()
			return checks > 1
		})
		if took := m.World.Clock() - start; took > 0 {
			t.Errorf("the change is noticed after %v", took)
		}
	})
}

func TestAwaitEndsWithItsDeadlineOrContextUnlessTheConditionHolds(t *testing.T) {
	withMonitor(t, func(t *testing.T, m *pace.Monitor) {
		start, never := m.World.Clock(), func() bool { return false }
		ctx, cancel := context.WithCancel(t.Context())
		after(m, 2*time.Second, cancel)
		if m.Await(ctx, start+time.Second, never) || m.World.Clock() != start+time.Second {
			t.Error("the deadline does not end the wait")
		}
		if m.Await(ctx, pace.Never, never) || m.World.Clock() != start+2*time.Second {
			t.Error("the context does not end the wait")
		}
		if !m.Await(ctx, start, func() bool { return true }) {
			t.Error("a condition that holds does not count after the end")
		}
	})
}

func TestOnlyItsContextShortensASleep(t *testing.T) {
	withMonitor(t, func(t *testing.T, m *pace.Monitor) {
		start := m.World.Clock()
		ctx, cancel := context.WithCancel(t.Context())
		after(m, time.Second, m.Changed)
		after(m, 3*time.Second, cancel)
		if !m.Sleep(ctx, start+2*time.Second) || m.World.Clock() != start+2*time.Second {
			t.Errorf("a sleep of 2s ends after %v", m.World.Clock()-start)
		}
		if m.Sleep(ctx, start+time.Minute) || m.World.Clock() != start+3*time.Second {
			t.Error("the context does not end the sleep")
		}
	})
}

func TestJoinWaitsForGoroutinesThatOthersBegin(t *testing.T) {
	withMonitor(t, func(t *testing.T, m *pace.Monitor) {
		ended := 0
		for range 10 {
			after(m, time.Second, func() { after(m, time.Second, func() { ended++ }) })
		}
		if m.Join(); ended != 10 {
			t.Errorf("%d of 10 have ended", ended)
		}
	})
}

// A simulation ends a goroutine with a panic in a wait, and its deferred Unlock must find the lock taken.
func TestUnlockedTakesTheLockAgainAfterAPanic(t *testing.T) {
	withMonitor(t, func(t *testing.T, m *pace.Monitor) {
		defer func() { _ = recover() }()
		m.Unlocked(func() { panic("ended") })
	})
}
