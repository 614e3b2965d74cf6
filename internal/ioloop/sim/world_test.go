package sim_test

import (
	"bytes"
	"slices"
	"strings"
	"testing"
	"time"

	"ringmain/internal/ioloop/sim"
	"ringmain/internal/testkit/tier"
)

// finalState is what two equal runs have in common at their end.
type finalState struct {
	now    time.Duration
	random uint64 // the next random number
}

// runEverything runs a world with all kinds of events. The trace is empty unless tracing is set.
func runEverything(t *testing.T, seed int, tracing bool) (trace string, end finalState) {
	s := newScene(t, seed)
	var out strings.Builder
	if tracing {
		s.w.Trace(&out)
	}
	s.onData = func(r *recorder, b []byte) { r.conn.Write(b) }
	faults := []func(client *recorder){
		func(*recorder) {},
		func(client *recorder) {
			s.w.Partition(serverAddress, "proxy", true)
			client.conn.Abort()
			s.pass(time.Second)
			s.w.Partition(serverAddress, "proxy", false)
		},
		func(*recorder) { s.w.Reset("proxy", serverAddress) },
		func(*recorder) {
			s.server.Crash()
			s.listen()
		},
		func(*recorder) {},
	}
	for _, fault := range faults {
		client, _ := s.connect()
		for range 20 {
			client.conn.Write(make([]byte, s.w.Rand().IntN(5000)))
			s.pass(time.Duration(s.w.Rand().Int64N(int64(time.Millisecond))))
		}
		fault(client)
	}
	s.pass(time.Second)
	return out.String(), finalState{s.w.Now(), s.w.Rand().Uint64()}
}

func TestSameSeedResultsInSameRun(t *testing.T) {
	for n := range tier.Seeds(20, 500) {
		seed := int(tier.FirstSeed(t)) + n
		trace, end := runEverything(t, seed, true)
		trace2, end2 := runEverything(t, seed, true)
		if trace2 != trace || end2 != end {
			t.Fatalf("seed %d: two runs differ", seed)
		}
		if lines := strings.Count(trace, "\n"); lines < 100 {
			t.Fatalf("seed %d: the trace only has %d lines", seed, lines)
		}
		if _, untraced := runEverything(t, seed, false); untraced != end {
			t.Fatalf("seed %d: tracing changes the run", seed)
		}
	}
	trace1, _ := runEverything(t, 1, true)
	trace2, _ := runEverything(t, 2, true)
	if trace1 == trace2 {
		t.Fatal("two seeds result in the same run")
	}
}

func TestRunStopsAtGivenTime(t *testing.T) {
	w := sim.New(1)
	l := w.NewLoop("a")
	var calls []time.Duration
	for _, d := range []time.Duration{10 * time.Second, 20 * time.Second} {
		l.After(d, func() { calls = append(calls, w.Now().Truncate(time.Second)) })
	}
	w.Run(15 * time.Second)
	if w.Now() != 15*time.Second || !slices.Equal(calls, []time.Duration{10 * time.Second}) {
		t.Fatalf("calls until %v: %v", w.Now(), calls)
	}
	if w.RunUntil(func() bool { return len(calls) == 2 }, time.Second) || w.Now() != 16*time.Second {
		t.Fatalf("RunUntil does not stop in time: %v at %v", calls, w.Now())
	}
	if !w.RunUntil(func() bool { return len(calls) == 2 }, time.Minute) {
		t.Fatal("the second timer is never called")
	}
	for w.Step() {
	}
	if w.Step() {
		t.Fatal("there are events left")
	}
}

func TestInputIsOverwrittenAfterData(t *testing.T) {
	eachSeed(t, func(s *scene, _ int) {
		var held []byte
		s.onData = func(_ *recorder, b []byte) { held = b }
		client, server := s.connect()
		client.conn.Write([]byte("precious"))
		s.wait("it arrives", func() bool { return len(server.got) == 8 })
		if bytes.HasSuffix([]byte("precious"), held) {
			t.Fatal("the input was not overwritten")
		}
	})
}
