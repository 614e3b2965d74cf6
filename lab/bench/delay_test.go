package main

import (
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"ringmain/internal/testkit/tier"
)

// Only the first call is slow. All others are due during its first fifth, so they wait for the rest of it.
func TestAnOpenLoopCountsFromWhenACallWasDue(t *testing.T) {
	const stall = 250 * time.Millisecond
	calls := 0
	s, n, err := openLoop(t.Context(), 1, 2000, func(due time.Duration) bool { return due >= stall/5 }, func(int) error {
		if calls++; calls == 1 {
			time.Sleep(stall)
		}
		return nil
	})
	if err != nil || n != calls || n < 30 || s.p50 < 200 || s.p99 < s.p50 || s.p999 < s.p99 {
		t.Errorf("%+v of %d operations in %d calls, %v", s, n, calls, err)
	}
}

func TestAnOpenLoopStopsAtTheFirstError(t *testing.T) {
	bad := errors.New("bad")
	if _, _, err := openLoop(t.Context(), 4, 1000, func(time.Duration) bool { return false }, func(int) error { return bad }); !errors.Is(err, bad) {
		t.Errorf("it ended with %v", err)
	}
}

func TestAWrongReplyUnderDelayIsAnError(t *testing.T) {
	p, err := startDelayed(t.Context(), options{budget: runLimit}, delaySystems[0], 0, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer p.close()
	if err := p.perform(0, delayedGet, 1); err == nil {
		t.Error("the GET of a missing key has passed")
	}
	if err := errors.Join(p.perform(0, delayedSet, 1), p.perform(0, delayedGet, 1)); err != nil {
		t.Error(err)
	}
}

// This test runs the whole program, with Ringmain. It only has lower bounds, which a busy machine cannot break.
func TestDelayReachesAllSystemsAndTheirReplicas(t *testing.T) {
	tier.Variant(t, "further benchmarks")
	out := t.TempDir()
	if err := run(t.Context(), strings.Fields("-delay -quick -rounds 1 -slice 100ms -out "+out)); err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(filepath.Join(out, "delay-quick.md"))
	if err != nil {
		t.Fatal(err)
	}
	least := map[string][]float64{ // by the beginning of a row
		"GET":                         {1, 1, 1, 1, 1, 1},
		"SET":                         {1, 2, 1, 1, 1, 1.5},
		"MGET of 30 keys":             {1, 1, 1, 1, 1, 1},
		"EVAL that writes":            {1, 2, 1, 1, 1, 1.5},
		"MULTI, SET, GET, EXEC":       {1, 2},
		"GET | twemproxy":             {2, 2, 2},
		"SET | direct with WAIT":      {4, 4, 4},
		"SET | Ringmain, durable":     {3, 3, 3},
		"Ringmain, cache | drain":     {0, 0, 0.01},
		"Ringmain, durable | undrain": {0, 0, 0.01},
	}
	for row, bounds := range least {
		cells := regexp.MustCompile(`(?m)^\| ` + regexp.QuoteMeta(row) + ` \|` + strings.Repeat(` ([\d.]+) \|`, len(bounds))).FindSubmatch(text)
		if cells == nil {
			t.Errorf("the report lacks the row %q", row)
			continue
		}
		for i, bound := range bounds {
			if v, _ := strconv.ParseFloat(string(cells[i+1]), 64); v < bound {
				t.Errorf("figure %d of %q is %v, want at least %v", i+1, row, v, bound)
			}
		}
	}
}
