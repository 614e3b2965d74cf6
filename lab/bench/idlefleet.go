package main

import (
	"context"
	"fmt"
	"time"

	"ringmain/internal/testkit/redistest"
)

// runIdleFleet prints what each system of -failover costs on three machines while it has no clients.
func runIdleFleet(ctx context.Context, o options) error {
	systems, err := chosen("-systems", o.systems, failoverSystems, func(s failoverSystem) string { return s.name })
	if err != nil {
		return err
	}
	scratch := &fleet{}
	defer scratch.close()
	binary, err := scratch.ringmainBinary(ctx, o)
	if err != nil {
		return err
	}
	fmt.Printf("%s\n\n| %% of a core | six servers | proxies or sentinels | in all |\n|---|---|---|---|\n", machine())
	for _, system := range systems {
		servers, others, err := measureIdleSite(ctx, binary, system, o.slice)
		if err != nil {
			return fmt.Errorf("%s: %w", system.name, err)
		}
		fmt.Printf("| %s | %.1f | %.1f | %.1f |\n", system.title, servers, others, servers+others)
	}
	return nil
}

// measureIdleSite sets a system up, lets it settle for four slices, and watches it for ten. The results are per cent of a core.
func measureIdleSite(ctx context.Context, binary string, system failoverSystem, slice time.Duration) (servers, others float64, err error) {
	s := &site{deployment: deployment{binary: binary}, appendOnly: "yes"}
	defer s.close()
	if err := siteSetUps[system.name](s, ctx); err != nil {
		return 0, 0, err
	}
	pauseFor(ctx, 4*slice)
	began := time.Now()
	serversBefore, othersBefore, err := s.cpuTimes()
	if err != nil {
		return 0, 0, err
	}
	pauseFor(ctx, 10*slice)
	serversAfter, othersAfter, err := s.cpuTimes()
	if err != nil {
		return 0, 0, err
	}
	share := func(used time.Duration) float64 { return 100 * used.Seconds() / time.Since(began).Seconds() }
	return share(serversAfter - serversBefore), share(othersAfter - othersBefore), context.Cause(ctx)
}

// cpuTimes returns the CPU time that the servers, and the proxies or sentinels, have used so far.
func (s *site) cpuTimes() (servers, others time.Duration, err error) {
	add := func(sum *time.Duration, p *redistest.Server) {
		if err == nil {
			var used time.Duration
			used, err = cpuTime(p.Pid())
			*sum += used
		}
	}
	for _, server := range s.nodes {
		add(&servers, server)
	}
	for _, t := range s.targets {
		add(&others, t.server)
	}
	return servers, others, err
}
