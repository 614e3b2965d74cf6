package main

import (
	"context"
	"errors"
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

// abCase is a load, with the samples of the old and the new build.
type abCase struct {
	benchCase
	replica bool // it runs on one node with a managed replica, not in a plain pool
	spread  bool // both sides have the new build, and the second one has spreadPrefixes
	sidecar bool // it runs in the sidecars' set-up
	samples [2]series
}

func (c *abCase) String() string {
	if c.replica {
		return c.benchCase.String() + " with a replica"
	}
	if c.sidecar {
		return c.benchCase.String() + " through a sidecar"
	}
	if c.spread {
		return fmt.Sprintf("%v with %d prefixes", c.benchCase, len(spreadPrefixes()))
	}
	return c.benchCase.String()
}

// spreadPrefixes returns a long list for the setting spread. It names all keys of the loads, so that they are both looked up and hashed.
func spreadPrefixes() []string {
	return strings.Fields("key:0 key:1 key:_ keyring: kb: cache: cart: catalog: feed: fragment: geo: image: page: price: profile: rate: " +
		"search: session: token: user:")
}

// abCasesOf returns the cases that the options choose.
func abCasesOf(o options) (inPlainPool, withSpread, withReplica []*abCase) {
	for _, load := range abCases(o.quick) {
		inPlainPool = append(inPlainPool, &abCase{benchCase: load})
	}
	if !o.quick {
		for _, load := range replicaCases() {
			withReplica = append(withReplica, &abCase{benchCase: load, replica: true})
		}
		for _, load := range spreadCases() {
			withSpread = append(withSpread, &abCase{benchCase: load, spread: true})
		}
	}
	return matching(inPlainPool, o.only), matching(withSpread, o.only), matching(withReplica, o.only)
}

// abSidecarCases returns the cases of -ab -sidecars that the options choose.
func abSidecarCases(o options) (cases []*abCase) {
	for _, load := range append(quickCases(), benchCase{opScript, 1, 50, 32}, benchCase{opScript, 16, 50, 32}) {
		cases = append(cases, &abCase{benchCase: load, sidecar: true})
	}
	return matching(cases, o.only)
}

// abBuild is a running binary, and the fleet that has its servers.
type abBuild struct {
	fleet  *fleet
	target *target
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
	var inPlainPool, withSpread, withReplica, inSidecars []*abCase
	if o.sidecars { // only on request, because builds before 0.7.0 lack this set-up
		inSidecars = abSidecarCases(o)
	} else {
		inPlainPool, withSpread, withReplica = abCasesOf(o)
	}
	cases := slices.Concat(inPlainPool, withSpread, withReplica, inSidecars)
	if len(cases) == 0 {
		return fmt.Errorf("no case has %q in its name", o.only)
	}
	pairs := 0
	for began := time.Now(); pairs < o.pairs; pairs++ {
		deadline, _ := ctx.Deadline()
		spent := time.Since(began)
		if pairs >= minPairs && time.Until(deadline) < spent/time.Duration(pairs) {
			break
		}
		err := abPlainPair(ctx, f, o, inPlainPool, pairs)
		if err == nil {
			err = abPlainPair(ctx, f, o, withSpread, pairs)
		}
		if err == nil {
			err = abReplicaPair(ctx, o, withReplica, pairs)
		}
		if err == nil {
			err = abSidecarsPair(ctx, o, inSidecars, pairs)
		}
		if err != nil {
			return fmt.Errorf("pair %d: %w", pairs+1, err)
		}
		fmt.Fprintf(os.Stderr, "pair %d/%d after %v\n", pairs+1, o.pairs, time.Since(began).Round(time.Second))
	}
	text := abReport(o, cases)
	fmt.Print(text)
	return writeResult(o.out, "ab.md", text)
}

// abPlainPair starts both builds in front of the servers of f, and measures every case once. The cases must be of one kind.
func abPlainPair(ctx context.Context, f *fleet, o options, cases []*abCase, pair int) error {
	if len(cases) == 0 {
		return nil
	}
	defer f.removeAll()
	var builds [2]abBuild
	for i := range builds {
		o.binary = o.args[i]
		if cases[0].spread {
			o.binary, o.spread = o.args[1], i == 1
		}
		t, err := f.start(ctx, ringmain, o, 0, false)
		if err != nil {
			return err
		}
		builds[i] = abBuild{f, t}
	}
	return abPair(ctx, builds, o, cases, pair)
}

// abReplicaPair gives each build a primary and a replica of its own, and measures every case once.
func abReplicaPair(ctx context.Context, o options, cases []*abCase, pair int) error {
	if len(cases) == 0 {
		return nil
	}
	var builds [2]abBuild
	for i := range builds {
		f := &fleet{}
		defer f.close()
		if err := f.startManagedReplica(ctx, o.args[i], o.loops); err != nil {
			return err
		}
		builds[i] = abBuild{f, f.targets[0]}
	}
	// Each pair begins with another case, because scripts/profile.sh only records the first seconds of a process.
	first := pair % len(cases)
	if err := abPair(ctx, builds, o, slices.Concat(cases[first:], cases[:first]), pair); err != nil {
		return err
	}
	return errors.Join(builds[0].fleet.checkReplicaStayed(), builds[1].fleet.checkReplicaStayed())
}

// abPair measures every case once on the old and the new build.
func abPair(ctx context.Context, builds [2]abBuild, o options, cases []*abCase, pair int) error {
	builds[0].target.name, builds[1].target.name = "old", "new"
	size := 0
	for _, c := range cases {
		if c.size != size {
			size = c.size
			for _, build := range builds {
				if err := preload(ctx, build.target.addr(), size); err != nil {
					return err
				}
			}
		}
		n, err := requestsFor(ctx, builds[0].target, c.benchCase, o.slice)
		if err != nil {
			return err
		}
		// The order changes, because the second build can have an advantage or a disadvantage, such as warm caches or a hot CPU.
		for _, i := range []int{pair % 2, 1 - pair%2} {
			build := builds[i]
			s, err := build.fleet.sideOf(build.target, c.benchCase, n).measure(ctx, o.slice)
			if err != nil {
				return fmt.Errorf("%v on the %s build: %w", c, build.target.name, err)
			}
			c.samples[i] = append(c.samples[i], s)
		}
	}
	return nil
}

func abReport(o options, cases []*abCase) string {
	var b strings.Builder
	fmt.Fprintf(&b, "# Two builds of Ringmain\n\n%s; %s.\n\n", machine(), time.Now().Format(time.DateOnly))
	fmt.Fprintf(&b, "%d interleaved pairs of about %v, %d loops. Ratios are new / old with their 95 %% interval;\n"+
		"a difference counts only if all of the interval lies beyond %.0f %%. \"Not shown\": the interval is\n"+
		"too wide for a verdict, so more pairs are needed. With prefixes, old is the new build without spread.\n\n", len(cases[0].samples[0]), o.slice, o.loops, relevant*100)
	b.WriteString("| case | number | old | new | ratio | 95 % interval | verdict |\n|---|---|---|---|---|---|---|\n")
	for _, c := range cases {
		for _, number := range abNumbers {
			x, y := c.samples[0].values(number.pick), c.samples[1].values(number.pick)
			r := pairedRatio(x, y)
			fmt.Fprintf(&b, "| %v | %s | %s | %s | %.3f | %.3f to %.3f | %s |\n", c, number.name,
				short(median(x)), short(median(y)), r.mid, r.low, r.high, r.verdict(number.higherIsBetter))
		}
	}
	return b.String()
}
