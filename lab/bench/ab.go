package main

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"
)

// abNumbers are the results that -ab compares between the two builds.
var abNumbers = []struct {
	name           string
	pick           func(sample) float64
	higherIsBetter bool
}{
	{"throughput", rps, true},
	{"CPU/op", cpu, false},
	{"servers' CPU/op", serversCPU, false},
	{"p99", p99, false},
}

// runAB compares two binaries of Ringmain in several rounds, called pairs. In each pair, every case runs on both binaries,
// one after the other. The order of the binaries changes from pair to pair. Each pair starts both binaries again, so that
// random effects of the memory layout average out.
func runAB(ctx context.Context, o options) error {
	f, err := newFleet()
	if err != nil {
		return err
	}
	defer f.close()
	cases := matching(abCases(o.quick), o.only)
	if len(cases) == 0 {
		return fmt.Errorf("no case has %q in its name", o.only)
	}
	before, after := make([][]sample, len(cases)), make([][]sample, len(cases)) // the samples of each case
	pairs := 0
	for began := time.Now(); pairs < o.pairs; pairs++ {
		deadline, _ := ctx.Deadline()
		spent := time.Since(began)
		if pairs >= minPairs && time.Until(deadline) < spent/time.Duration(pairs) {
			break
		}
		if err := abPair(ctx, f, o, cases, pairs, before, after); err != nil {
			return fmt.Errorf("pair %d: %w", pairs+1, err)
		}
		fmt.Fprintf(os.Stderr, "pair %d/%d after %v\n", pairs+1, o.pairs, time.Since(began).Round(time.Second))
	}
	text := abReport(o, cases, before, after)
	fmt.Print(text)
	return writeResult(o.out, "ab.md", text)
}

// abPair measures every case once on both builds.
func abPair(ctx context.Context, f *fleet, o options, cases []benchCase, pair int, before, after [][]sample) error {
	defer f.removeAll()
	o.binary = o.args[0]
	old, err := f.start(ctx, ringmain, o, 0, false)
	if err != nil {
		return err
	}
	o.binary = o.args[1]
	changed, err := f.start(ctx, ringmain, o, 0, false)
	if err != nil {
		return err
	}
	old.name, changed.name = "old", "new"
	builds := []struct {
		target  *target
		samples [][]sample
	}{{old, before}, {changed, after}}
	if pair%2 == 1 { // change the order, because the second build can have an advantage or a disadvantage, such as warm caches or a hot CPU
		slices.Reverse(builds)
	}
	size := 0
	for i, load := range cases {
		if load.size != size {
			size = load.size
			if err := f.preload(ctx, size); err != nil {
				return err
			}
		}
		n, err := requestsFor(ctx, old, load, o.slice)
		if err != nil {
			return err
		}
		for _, build := range builds {
			s, err := f.sideOf(build.target, load, n).measure(ctx, o.slice)
			if err != nil {
				return fmt.Errorf("%v on the %s build: %w", load, build.target.name, err)
			}
			build.samples[i] = append(build.samples[i], s)
		}
	}
	return nil
}

func abReport(o options, cases []benchCase, before, after [][]sample) string {
	var b strings.Builder
	fmt.Fprintf(&b, "# Two builds of Ringmain\n\n%s; %s.\n\n", machine(), time.Now().Format(time.DateOnly))
	fmt.Fprintf(&b, "%d interleaved pairs of about %v, %d loops. Ratios are new / old with their 95 %% interval;\n"+
		"a difference counts only if all of the interval lies beyond %.0f %%. \"Not shown\": the interval is\n"+
		"too wide for a verdict, so more pairs are needed.\n\n", len(before[0]), o.slice, o.loops, relevant*100)
	b.WriteString("| case | number | old | new | ratio | 95 % interval | verdict |\n|---|---|---|---|---|---|---|\n")
	for i, load := range cases {
		for _, number := range abNumbers {
			x, y := series(before[i]).values(number.pick), series(after[i]).values(number.pick)
			r := pairedRatio(x, y)
			fmt.Fprintf(&b, "| %v | %s | %s | %s | %.3f | %.3f to %.3f | %s |\n", load, number.name,
				short(median(x)), short(median(y)), r.mid, r.low, r.high, r.verdict(number.higherIsBetter))
		}
	}
	return b.String()
}
