package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"slices"
	"strings"
	"time"

	"ringmain/internal/testkit/redistest"
)

// caseResult has the results of a load. The keys of series are the results of sideName.
type caseResult struct {
	comparedLoad
	series map[string]series
	buffer int // twemproxy's best buffer size for this load, in bytes; 0 without twemproxy
}

// sideName names a target together with the way on which clients reach it.
func sideName(target string, socket bool) string {
	if socket {
		return target + ", socket"
	}
	return target
}

// relative returns the median of the ratios between Ringmain's runs and those of a peer. Without such runs, it returns NaN.
func (r caseResult) relative(peer string, socket bool, pick func(sample) float64) float64 {
	return medianRatio(r.series[sideName(ringmain, socket)], r.series[sideName(peer, socket)], pick)
}

// relativeToBest is relative for the peer with the lower results.
func (r caseResult) relativeToBest(socket bool, pick func(sample) float64) float64 {
	a, b := r.relative(twemproxy, socket, pick), r.relative(predixy, socket, pick)
	if math.IsNaN(a) || b > a {
		return b
	}
	return a
}

// comparison has everything that a report shows.
type comparison struct {
	options
	started  time.Time
	took     time.Duration
	versions map[string]string // the version of each target, by the name of the target
	noise    float64           // how much of the CPUs other programs used before the measurement, from 0 to 1
	results  []caseResult
	idle     []idleResult
	startup  []startupResult
	failures []string
}

func runComparison(ctx context.Context, o options) error {
	loads := matching(slices.Clone(comparedLoads), o.only)
	if len(loads) == 0 {
		return fmt.Errorf("no case has %q in its name", o.only)
	}
	f, err := newFleet()
	if err != nil {
		return err
	}
	defer f.close()
	if slices.Contains(o.targets, ringmain) {
		if o.binary, err = f.ringmainBinary(ctx, o); err != nil {
			return err
		}
	}
	c := &comparison{options: o, started: time.Now(), versions: map[string]string{}}
	if c.noise, err = busyPart(ctx, time.Second); err != nil {
		return err
	}
	if c.noise > quietLimit {
		fmt.Fprintf(os.Stderr, "bench: other programs use %.0f %% of the CPUs, so the results will be less exact\n", 100*c.noise)
	}
	if c.startup, err = measureStartups(ctx, f, o); err != nil {
		return err
	}
	if o.idle > 0 {
		if c.idle, err = measureIdle(ctx, f, o); err != nil {
			return err
		}
	}
	err = c.measure(ctx, f, loads)
	switch {
	case errors.Is(ctx.Err(), context.DeadlineExceeded):
		c.failures = append(c.failures, context.Cause(ctx).Error()) // write the report all the same: the results so far are useful
	case err != nil:
		return err
	}
	c.took = time.Since(c.started)
	if err := c.write(); err != nil {
		return err
	}
	if len(c.failures) > 0 {
		return fmt.Errorf("%d measurements failed, see the report", len(c.failures))
	}
	return nil
}

// If other programs use more than this part of the CPU time, the machine is too busy for exact results.
const quietLimit = 0.05

// measure runs the loads, one after the other.
func (c *comparison) measure(ctx context.Context, f *fleet, loads []comparedLoad) error {
	if c.busy {
		work, err := startOtherWork()
		if err != nil {
			return err
		}
		defer work.stop()
	}
	for _, load := range loads {
		if err := c.measureLoad(ctx, f, load); err != nil {
			return fmt.Errorf("%s: %w", load.title, err)
		}
	}
	return nil
}

// measureLoad starts each target twice, on a port and on a Unix socket. These processes take turns with the load.
func (c *comparison) measureLoad(ctx context.Context, f *fleet, load comparedLoad) (err error) {
	defer f.removeAll()
	r := caseResult{comparedLoad: load}
	if slices.Contains(c.targets, twemproxy) {
		if r.buffer, err = c.bestBuffer(ctx, f, load.benchCase); err != nil {
			return err
		}
	}
	d := loadCase{name: load.title}
	for _, socket := range []bool{false, true} {
		for _, name := range c.targets {
			t, err := f.start(ctx, name, c.options, r.buffer, socket)
			if err != nil {
				return err
			}
			if name != ringmain {
				c.versions[name] = versionOf(t.server.Pid())
			}
			s, err := f.prepare(ctx, t, load.benchCase, c.slice)
			if err != nil {
				return err
			}
			s.name = sideName(name, socket)
			d.sides = append(d.sides, s)
		}
	}
	end, _ := ctx.Deadline()
	failures, err := d.measureRounds(ctx, c.options, end)
	r.series = d.series
	c.results, c.failures = append(c.results, r), append(c.failures, failures...)
	return err
}

// twemproxyBuffers are the values of twemproxy's option -m that bestBuffer tries, in bytes. Its default is 16 KiB.
var twemproxyBuffers = []int{512, 16 << 10, 128 << 10, 2 << 20}

// bestBuffer returns the buffer size with which twemproxy needs the least CPU time for a load.
func (c *comparison) bestBuffer(ctx context.Context, f *fleet, load benchCase) (int, error) {
	defer f.removeAll()
	// twemproxy takes a buffer for each request and each reply. Sizes far from that of the values are slow, or fill the memory.
	sizes := slices.DeleteFunc(slices.Clone(twemproxyBuffers), func(n int) bool { return n < load.size/64 || n > max(16<<10, 32*load.size) })
	o := c.options
	o.rounds, o.slice = min(o.rounds, 3), o.slice/2
	d := loadCase{name: load.String()}
	for _, size := range sizes {
		t, err := f.start(ctx, twemproxy, o, size, false)
		if err != nil {
			return 0, err
		}
		s, err := f.prepare(ctx, t, load, o.slice)
		if err != nil {
			return 0, err
		}
		s.name = fmt.Sprint("twemproxy -m ", size)
		d.sides = append(d.sides, s)
	}
	end, _ := ctx.Deadline()
	failures, err := d.measureRounds(ctx, o, end)
	if err != nil {
		return 0, err
	}
	if len(failures) > 0 {
		return 0, errors.New(strings.Join(failures, "; "))
	}
	var times []float64
	for _, s := range d.sides {
		times = append(times, d.series[s.name].median(cpu))
	}
	return sizes[slices.Index(times, slices.Min(times))], nil
}

// prepare stores the keys of a load through a target, and returns a side whose runs take about as long as slice.
func (f *fleet) prepare(ctx context.Context, t *target, load benchCase, slice time.Duration) (side, error) {
	if err := preload(ctx, t.addr(), load.size); err != nil {
		return side{}, err
	}
	n, err := requestsFor(ctx, t, load, slice)
	return f.sideOf(t, load, n), err
}

// requestsFor returns the number of requests for a run that takes about as long as slice. To find this number, it does
// one or two short runs.
func requestsFor(ctx context.Context, t *target, load benchCase, slice time.Duration) (int, error) {
	least := load.clients * load.pipeline // one batch for each client
	n := max(least, min(2000, (64<<20)/load.size))
	for {
		s, err := benchmark(ctx, t.addr(), load, n)
		if err != nil {
			return 0, fmt.Errorf("%s: %w", t.name, err)
		}
		wanted := max(int(s.rps*slice.Seconds())*load.duration(), least)
		if wanted/10 <= n {
			return wanted, nil
		}
		n = wanted / 4 // try again with more requests, because this run was too short for an exact result
	}
}

// sideOf returns a side that sends n requests to a target, whatever duration it is asked for.
func (f *fleet) sideOf(t *target, load benchCase, n int) side {
	s := side{name: t.name, proxies: []*redistest.Server{t.server}}
	if t.isProxy() {
		s.servers = f.nodes
	}
	s.run = func(ctx context.Context, _ time.Duration) (sample, int, error) {
		m, err := benchmark(ctx, t.addr(), load, n)
		return m, n, err
	}
	return s
}
