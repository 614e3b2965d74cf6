//go:build linux

package epoll

import (
	"runtime"
	"testing"
	"time"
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
	if !h.Wait(l, func() bool { l.wake(); return l.shortWaits == busyWaits }) {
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
