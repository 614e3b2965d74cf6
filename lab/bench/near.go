package main

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"ringmain/internal/testkit/redistest"
)

// nearKey is the hot key of -near.
const nearKey = "near:key"

// runNear reads a hot key from Ringmain's near cache, and compares this with reads from a single
// redis-server.
func runNear(ctx context.Context, o options) error {
	f, err := newFleet()
	if err != nil {
		return err
	}
	defer f.close()
	binary, err := f.ringmainBinary(ctx, o)
	if err != nil {
		return err
	}
	t, err := f.add(ringmain, withNearCache(ringmainProgram(binary, f.addresses(), o.loops)))
	if err != nil {
		return err
	}
	for _, addr := range []string{t.server.Addr(), f.nodes[0].Addr()} {
		if err := setNearKey(addr); err != nil {
			return err
		}
	}
	fmt.Printf("GET of one key, 50 clients, %d loop(s)\n\n%-4s %-10s %12s %10s %10s %14s\n", o.loops, "P", "", "commands/s", "p50 ms", "p99 ms", "CPU µs/command")
	for _, pipeline := range []int{1, 16} {
		c := nearCase(pipeline, t.server, f.nodes)
		failures, err := c.measureRounds(ctx, o, time.Now().Add(o.budget/2))
		if err != nil {
			return err
		}
		for _, failure := range failures {
			fmt.Println(failure)
		}
		for _, s := range c.sides {
			m := c.series[s.name]
			spent := func(s sample) float64 { return s.cpu + s.servers }
			fmt.Printf("%-4d %-10s %12.0f %10.3f %10.3f %14.2f\n", pipeline, s.name, m.median(rps), m.median(p50), m.median(p99), m.median(spent))
		}
		fmt.Printf("%-4d %-10s %12.2f\n", pipeline, "ratio", c.ratio(ringmain, direct, rps))
	}
	return nil
}

// nearCase returns the case that reads the hot key in pipelines of the given length.
func nearCase(pipeline int, proxy *redistest.Server, nodes []*redistest.Server) *loadCase {
	read := func(addr string) func(context.Context, time.Duration) (sample, int, error) {
		perSecond := 10_000.0 // a guess for the warm-up; each run replaces this number with the measured speed
		return func(ctx context.Context, duration time.Duration) (sample, int, error) {
			n := int(perSecond * duration.Seconds())
			s, err := redisBenchmark(ctx, addr, "-n", strconv.Itoa(n), "-c", "50", "-P", strconv.Itoa(pipeline), "GET", nearKey)
			if err == nil {
				perSecond = s.rps
			}
			return s, n, err
		}
	}
	return &loadCase{name: "GET P=" + strconv.Itoa(pipeline), clients: 50, pipeline: pipeline, sides: []side{
		{name: ringmain, run: read(proxy.Addr()), proxies: []*redistest.Server{proxy}, servers: nodes},
		{name: direct, run: read(nodes[0].Addr()), servers: nodes[:1]},
	}}
}

// setNearKey stores the value of the hot key.
func setNearKey(addr string) error {
	c, err := redistest.Dial(addr, runLimit)
	if err != nil {
		return err
	}
	defer c.Close()
	_, err = c.Do("SET", nearKey, strings.Repeat("x", 64))
	return err
}

// withNearCache changes a program from ringmainProgram: with the new configuration, Ringmain caches
// the hot key.
func withNearCache(p redistest.Program) redistest.Program {
	p.Args = withText(p.Args, "    nodes:", "    near_cache: {keys: ['near:*']}\n    nodes:")
	return p
}
