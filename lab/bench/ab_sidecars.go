package main

import (
	"context"
	"fmt"
)

// abTurns is how often the builds take turns within one pair. Short turns cancel out more of the machine's changes in speed.
const abTurns = 10

// abSidecarsPair gives each build the sidecars' set-up, and measures every case once, through the first of three sidecars.
func abSidecarsPair(ctx context.Context, o options, cases []*abCase, pair int) error {
	if len(cases) == 0 {
		return nil
	}
	var builds [2]abBuild
	for _, i := range []int{pair % 2, 1 - pair%2} {
		s := &sidecarSite{}
		defer s.close()
		if err := s.startSidecars(ctx, o, o.args[i], 3); err != nil {
			return err
		}
		if err := s.awaitWholeCache(ctx); err != nil {
			return err
		}
		builds[i] = abBuild{&fleet{nodes: s.cache}, &target{name: ringmain, server: s.proxies[0].Server}}
		if err := preload(ctx, builds[i].target.addr(), cases[0].size); err != nil {
			return err
		}
	}
	for _, c := range cases {
		n, err := requestsFor(ctx, builds[0].target, c.benchCase, o.slice/abTurns)
		if err != nil {
			return err
		}
		var turns [2]series
		for turn := range abTurns {
			first := (pair + turn) % 2
			for _, i := range []int{first, 1 - first} {
				s, err := builds[i].fleet.sideOf(builds[i].target, c.benchCase, n).measure(ctx, o.slice/abTurns)
				if err != nil {
					return fmt.Errorf("%v on %s: %w", c, o.args[i], err)
				}
				turns[i] = append(turns[i], s)
			}
		}
		for i, all := range turns {
			c.samples[i] = append(c.samples[i], sample{rps: all.mean(rps), p99: all.mean(p99), cpu: all.mean(cpu), servers: all.mean(serversCPU)})
		}
	}
	return nil
}
