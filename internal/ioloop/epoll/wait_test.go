//go:build linux

package epoll

import (
	"runtime"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

func TestOtherGoroutinesHaveAProcessorBesideBusyLoops(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	h := newHarness()
	for loops := 1; loops <= 3; loops++ {
		h.Do(h.newLoop(t), func() {})
		if n := runtime.GOMAXPROCS(0); n != loops+1 {
			t.Errorf("%d processors for %d loops", n, loops)
		}
	}
}

func TestProcessorsAreAddedBeforeALoopRuns(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	for loops := 1; loops <= 3; loops++ {
		l, err := New()
		if err != nil {
			t.Fatal(err)
		}
		defer l.release()
		if n := runtime.GOMAXPROCS(0); n != loops+1 {
			t.Errorf("%d processors for %d loops", n, loops)
		}
	}
}

func TestIdleLoopNeverSleepsLong(t *testing.T) {
	h := newHarness()
	l := h.newLoop(t)
	var withoutTimer, withTimer int
	h.Do(l, func() {
		withoutTimer = l.timeout()
		l.After(time.Hour, func() {})
		withTimer = l.timeout()
	})
	if want := int(longestSleep.Milliseconds()); withoutTimer != want || withTimer != want {
		t.Errorf("it sleeps for %d ms without a timer, and for %d ms before a distant one, want %d", withoutTimer, withTimer, want)
	}
}

func TestBusyLoopSleepsWhenNothingHappens(t *testing.T) {
	h := newHarness()
	l := h.newLoop(t)
	if !h.Wait(l, func() bool { l.wake(); return l.streak.isBusy() }) {
		t.Fatal("the loop never counts as busy")
	}
	iterations := make(chan uint64)
	h.Do(l, func() {
		before := l.Iterations()
		l.After(30*busyWait, func() { iterations <- l.Iterations() - before })
	})
	if n := <-iterations; n > 10 {
		t.Errorf("an idle loop has made %d iterations in %v", n, 30*busyWait)
	}
}

func TestOnlyLastingWorkMakesALoopBusy(t *testing.T) {
	var s streak
	now := time.Second
	events := func(n int, apart time.Duration) bool {
		for range n {
			now += apart
			s.note(now, 1)
		}
		return s.isBusy()
	}
	if events(busyWaits/2, 100*time.Microsecond) {
		t.Error("a short burst makes it busy")
	}
	if !events(busyWaits/2, 100*time.Microsecond) {
		t.Error("a long burst does not make it busy")
	}
	if events(50, busyWait) {
		t.Error("lone events make it busy")
	}
	if !events(10, busyWait/2) {
		t.Error("steady work does not make it busy")
	}
	if s.note(now+busyWait, 0); s.isBusy() {
		t.Error("it stays busy after a wait without events")
	}
}

func TestSleepingLoopLetsTheWholeProcessSleep(t *testing.T) {
	l, err := New()
	if err != nil {
		t.Fatal(err)
	}
	defer l.release()
	wakeUps := func() int64 {
		var u unix.Rusage
		if err := unix.Getrusage(unix.RUSAGE_SELF, &u); err != nil {
			t.Fatal(err)
		}
		return int64(u.Nvcsw)
	}
	// Other work in the process only adds wake-ups, so one calm attempt is proof.
	const sleeps, wakeUpsForEach = 8, 8
	for range 40 {
		before := wakeUps()
		for range sleeps {
			runtime.Gosched() // Go leaves a processor that has just changed its goroutine alone for longest
			if _, err := l.sleep(30); err != nil {
				t.Fatal(err)
			}
		}
		if wakeUps()-before < sleeps*wakeUpsForEach {
			return
		}
	}
	t.Error("threads keep waking up while a loop sleeps")
}
