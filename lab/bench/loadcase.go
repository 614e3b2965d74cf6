package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"strings"
	"time"

	"ringmain/internal/testkit/redistest"
)

// side is one of the implementations that a loadCase compares.
type side struct {
	name string
	// run generates load for the given duration. It returns the number of operations. If operations had wrong results, run
	// returns an error.
	run func(ctx context.Context, duration time.Duration) (sample, int, error)
	// proxies and servers are the processes whose CPU time counts.
	proxies, servers []*redistest.Server
	// connecting is the proxies' CPU time for opening the connections of one run. It does not count.
	connecting time.Duration
}

// sideOf returns a side that runs a load on the only target of f.
func sideOf(f *fleet, load benchCase) side {
	t, perSecond := f.targets[0], 10_000.0 // a guess; each run replaces this number with the measured speed
	return side{name: t.name, proxies: []*redistest.Server{t.server}, servers: f.nodes,
		run: func(ctx context.Context, duration time.Duration) (sample, int, error) {
			n := int(perSecond * duration.Seconds())
			s, err := benchmark(ctx, t.server.Addr(), load, n)
			if err == nil {
				perSecond = s.rps
			}
			return s, n, err
		}}
}

// loadCase is a load that runs on several sides. In each round, it runs once on each side.
type loadCase struct {
	name     string
	clients  int
	pipeline int
	sides    []side
	series   map[string]series
}

// warmUp is how long each side runs before the first round.
const warmUp = 300 * time.Millisecond

// measureRounds measures up to o.rounds rounds. It stops early if the next round would probably end after the deadline.
// If a side fails, measureRounds adds the error to the returned list failures, and continues.
func (d *loadCase) measureRounds(ctx context.Context, o options, deadline time.Time) (failures []string, err error) {
	d.series = map[string]series{}
	for _, s := range d.sides {
		if _, err := s.measure(ctx, warmUp); err != nil && ctx.Err() == nil {
			failures = append(failures, fmt.Sprintf("%s, %s, warming up: %v", d.name, s.name, err))
		}
	}
	for round := range o.rounds {
		began := time.Now()
		for i := range d.sides {
			s := d.sides[(i+round)%len(d.sides)]
			m, err := s.measure(ctx, o.slice)
			if ctx.Err() != nil {
				return failures, context.Cause(ctx)
			}
			if err != nil {
				failures = append(failures, fmt.Sprintf("%s, %s: %v", d.name, s.name, err))
				m = notMeasured()
			}
			d.series[s.name] = append(d.series[s.name], m)
		}
		fmt.Fprintf(os.Stderr, "%s  round %d/%d %s\n", d.name, round+1, o.rounds, d.progress())
		if time.Now().Add(time.Since(began)).After(deadline) && round+1 < o.rounds {
			fmt.Fprintf(os.Stderr, "no time for more than %d rounds\n", round+1)
			break
		}
	}
	return failures, nil
}

// measureAll measures all rounds, and returns an error if any run has failed.
func (d *loadCase) measureAll(ctx context.Context, o options) error {
	failures, err := d.measureRounds(ctx, o, time.Now().Add(o.budget))
	if err == nil && len(failures) > 0 {
		return fmt.Errorf("%d runs have failed, first: %s", len(failures), failures[0])
	}
	return err
}

// progress returns a text with the results of the last round.
func (d *loadCase) progress() string {
	var b strings.Builder
	for _, s := range d.sides {
		last := d.series[s.name][len(d.series[s.name])-1]
		fmt.Fprintf(&b, " | %s %.0f/s p50 %.2f p99 %.2f ms", s.name, last.rps, last.p50, last.p99)
	}
	return b.String()
}

// For each round, ratio divides the result of side a by the result of side b. It returns the median of these ratios.
func (d *loadCase) ratio(a, b string, pick func(sample) float64) float64 {
	if d == nil {
		return math.NaN()
	}
	return medianRatio(d.series[a], d.series[b], pick)
}

// measure runs the side once, and measures the CPU time for its operations.
func (s side) measure(ctx context.Context, duration time.Duration) (sample, error) {
	before, err := s.spent()
	if err != nil {
		return sample{}, err
	}
	m, n, err := s.run(ctx, duration)
	if err != nil {
		return sample{}, err
	}
	after, err := s.spent()
	if n == 0 {
		return sample{}, errors.Join(err, errors.New("not one operation was completed"))
	}
	perOperation := func(d time.Duration) float64 { return float64(d) / float64(time.Microsecond) / float64(n) }
	m.cpu = perOperation(after.proxies - before.proxies - s.connecting)
	m.servers = perOperation(after.servers - before.servers)
	m.load = perOperation(after.load - before.load)
	return m, err
}

// cpuTimes are the CPU times of the processes that take part in a measurement. load is the CPU time of the load
// generator, which consists of this process and its finished child processes.
type cpuTimes struct{ proxies, servers, load time.Duration }

// spent returns the CPU times that the processes have used since they started.
func (s side) spent() (used cpuTimes, err error) {
	if used.proxies, err = cpuTimeOf(s.proxies); err == nil {
		used.servers, err = cpuTimeOf(s.servers)
	}
	if err != nil {
		return used, fmt.Errorf("%s: %w", s.name, err)
	}
	used.load, err = ownCPUTime()
	return used, err
}

// cpuTimeOf returns the sum of the CPU times that the processes have used so far.
func cpuTimeOf(processes []*redistest.Server) (sum time.Duration, err error) {
	for _, p := range processes {
		d, err := cpuTime(p.Pid())
		if err != nil {
			return 0, err
		}
		sum += d
	}
	return sum, nil
}
