package main

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// farTrip is the delay at which round trips are counted. It is so long that CPU time hardly shows.
	farTrip = 40 * time.Millisecond
	// zoneTrip is the delay for percentiles and moves, as between two zones.
	zoneTrip = 2 * time.Millisecond
	// tailRate and drainRate are the requests per second for percentiles, and during a move.
	tailRate, drainRate = 2000, 500
	// delayClients is the number of connections of an open loop.
	delayClients = 64
	// delayKeys and drainKeys are the numbers of keys for round trips and percentiles, and for moves.
	delayKeys, drainKeys = 1000, 50_000
)

// delayBench measures what clients and moves wait for if the servers are distant.
type delayBench struct {
	options // with the path of Ringmain in binary
	report  strings.Builder
}

// runDelay runs the parts that -only picks, and writes delay.md.
func runDelay(ctx context.Context, o options) (err error) {
	parts := []struct {
		name string
		run  func(*delayBench, context.Context) error
	}{{"trips", (*delayBench).trips}, {"percentiles", (*delayBench).percentiles}, {"drain", (*delayBench).drains}}
	b := &delayBench{options: o}
	scratch := &fleet{}
	defer scratch.close()
	if b.binary, err = scratch.ringmainBinary(ctx, o); err != nil {
		return err
	}
	stop, err := sharpenTimers()
	if err != nil {
		return err
	}
	defer stop()
	b.say(delayHeading, machine(), time.Now().Format(time.DateOnly), movedValue, servers, o.loops)
	ran := 0
	for _, part := range parts {
		if !strings.Contains(part.name, o.only) {
			continue
		}
		if err := part.run(b, ctx); err != nil {
			fmt.Print(b.report.String())
			return fmt.Errorf("%s: %w", part.name, err)
		}
		ran++
	}
	if ran == 0 {
		return fmt.Errorf("-only %q: with -delay, want trips, percentiles or drain", o.only)
	}
	if o.quick && o.only == "" {
		fmt.Print(b.report.String())
		return writeResult(o.out, "delay-quick.md", b.report.String())
	}
	return publish(o, "delay.md", b.report.String())
}

const delayHeading = `# Distant servers

%s, %s. Proxies, servers and clients share this machine.

` + "`make bench-delay`" + ` puts each server behind a relay that delays all its data, also that of replication. Clients reach a proxy without
delay, as they would a sidecar. Values have %d bytes, no server uses a disk, and each reply is checked.

| system | is |
|---|---|
| direct | One server, without a proxy |
| direct with WAIT | The same with a replica. Clients send ` + "`WAIT 1`" + ` together with each write, so their reads do not wait. |
| twemproxy; Ringmain, plain | A proxy in front of %d servers. Ringmain has %d event loop(s). |
| Ringmain, cache | The same as a sole proxy with ` + "`on_node_down: reroute`" + ` |
| Ringmain, durable | The same with ` + "`managed: true`" + `, and a replica for each server |`

func (b *delayBench) say(format string, args ...any) { fmt.Fprintf(&b.report, format+"\n", args...) }

// withAllSystems calls measure while all systems run, in the order of delaySystems.
func (b *delayBench) withAllSystems(ctx context.Context, roundTrip time.Duration, measure func([]*delayedPool) error) error {
	var pools []*delayedPool
	for _, system := range delaySystems {
		p, err := startDelayed(ctx, b.options, system, roundTrip, delayKeys)
		if err != nil {
			return err
		}
		defer p.close()
		pools = append(pools, p)
	}
	err := measure(pools)
	for _, p := range pools {
		if err == nil && p.replicas > 0 {
			err = p.checkReplicaStayed()
		}
	}
	return err
}

// trips reports the round trips of each operation.
func (b *delayBench) trips(ctx context.Context) error {
	b.say("\n## Round trips\n\nOne client sends each operation at once, and waits for its replies. A cell is the median time, divided by the delay of %v\n"+
		"for a round trip. twemproxy has no transactions.\n", farTrip)
	return b.withAllSystems(ctx, farTrip, func(pools []*delayedPool) error {
		header := "| operation |"
		for _, p := range pools {
			header += " " + p.name + " |"
		}
		b.say("%s\n|---|%s", header, strings.Repeat("---|", len(pools)))
		for _, operation := range delayOperations {
			row := "| " + operation.name + " |"
			for _, p := range pools {
				if operation.isTransaction && p.lacksTransactions {
					row += " - |"
					continue
				}
				trips, err := p.countTrips(ctx, operation, b.slice/4)
				if err != nil {
					return fmt.Errorf("%s, %s: %w", operation.name, p.name, err)
				}
				row += fmt.Sprintf(" %.2f |", trips)
			}
			b.say("%s", row)
		}
		return nil
	})
}

// countTrips repeats an operation for a duration, and returns its median time in round trips.
func (p *delayedPool) countTrips(ctx context.Context, operation delayOperation, duration time.Duration) (float64, error) {
	perform := func(_ context.Context, client, _ int) error { return p.perform(client, operation, delayKeys) }
	if err := perform(ctx, 0, 0); err != nil { // may have to open connections
		return 0, err
	}
	s, _, err := closedLoop(ctx, 1, duration, perform)
	return s.p50 * float64(time.Millisecond) / float64(p.roundTrip), err
}

// percentiles reports the latencies of reads and writes in an open loop.
func (b *delayBench) percentiles(ctx context.Context) error {
	b.say("\n## Percentiles\n\nA round trip is delayed by %v. In each second, %d requests are due at random times, however slow the replies are, and %d\n"+
		"connections send them. A latency counts from when its request was due. The systems take turns for %d rounds of %v.\n"+
		"Times are the medians of the rounds, and ratios those of the rounds' ratios to direct.\n", zoneTrip, tailRate, delayClients, b.rounds, b.slice)
	b.say("| command | system | p50, ms | p99, ms | p99.9, ms | p50, ratio | p99, ratio | p99.9, ratio |\n|---|---|---|---|---|---|---|---|")
	return b.withAllSystems(ctx, zoneTrip, func(pools []*delayedPool) error {
		for _, operation := range []delayOperation{delayedGet, delayedSet} {
			c := &loadCase{name: operation.name}
			for _, p := range pools {
				c.sides = append(c.sides, side{name: p.name, run: func(ctx context.Context, duration time.Duration) (sample, int, error) {
					return openLoop(ctx, delayClients, tailRate, func(due time.Duration) bool { return due >= duration },
						func(client int) error { return p.perform(client, operation, delayKeys) })
				}})
			}
			if err := c.measureAll(ctx, b.options); err != nil {
				return err
			}
			for _, p := range pools {
				var times, ratios string
				for _, pick := range []func(sample) float64{p50, p99, p999} {
					times += " " + short(c.series[p.name].median(pick)) + " |"
					ratios += " " + short(c.ratio(p.name, direct, pick)) + " |"
				}
				b.say("| %s | %s |%s%s", operation.name, p.name, times, ratios)
			}
		}
		return nil
	})
}

// drainCommands take a node out of use, and back.
var drainCommands = []string{"drain", "undrain"}

// drains compares the moves of a drain and an undrain with and without delay.
func (b *delayBench) drains(ctx context.Context) error {
	keys := drainKeys
	if b.quick {
		keys /= 25
	}
	b.say("\n## Drain and undrain\n\nOne node leaves a pool of %d keys and joins it again, with the default settings, while clients send %d `SET`s a second.\n"+
		"A time runs from the command until it returns, and is measured once. Without delay, the data still passes the relays.\n", keys, drainRate)
	b.say("| system | command | without delay, s | at %v, s | ratio |\n|---|---|---|---|---|", zoneTrip)
	for _, system := range []delaySystem{delayedCache, delayedDurable} {
		near, err := b.timeDrain(ctx, system, 0, keys)
		if err != nil {
			return err
		}
		far, err := b.timeDrain(ctx, system, zoneTrip, keys)
		if err != nil {
			return err
		}
		for i, command := range drainCommands {
			b.say("| %s | %s | %.1f | %.1f | %.2f |", system.name, command, near[i], far[i], far[i]/near[i])
		}
	}
	return nil
}

// timeDrain returns the seconds for each of drainCommands in a new pool. It is an error if a write fails, or a key is lost.
func (b *delayBench) timeDrain(ctx context.Context, system delaySystem, roundTrip time.Duration, keys int) (seconds []float64, err error) {
	p, err := startDelayed(ctx, b.options, system, roundTrip, keys)
	if err != nil {
		return nil, err
	}
	defer p.close()
	var (
		isOver  atomic.Bool
		writers sync.WaitGroup
		failure error
	)
	writers.Go(func() {
		_, _, failure = openLoop(ctx, delayClients, drainRate, func(time.Duration) bool { return isOver.Load() },
			func(client int) error { return p.perform(client, delayedSet, keys) })
	})
	seconds, err = p.drainAndUndrain(ctx, keys)
	isOver.Store(true)
	writers.Wait()
	if err := errors.Join(err, failure); err != nil {
		return nil, fmt.Errorf("%s at %v: %w", system.name, roundTrip, err)
	}
	return seconds, nil
}

func (p *delayedPool) drainAndUndrain(ctx context.Context, keys int) (seconds []float64, err error) {
	proxy := p.targets[0].server
	for _, command := range drainCommands {
		began := time.Now()
		out, err := exec.CommandContext(ctx, p.options.binary, command, "s0", "--config", filepath.Join(proxy.Dir(), "config.yaml")).CombinedOutput()
		if err != nil {
			return nil, fmt.Errorf("ringmain %s: %w\n%s", command, err, out)
		}
		seconds = append(seconds, time.Since(began).Seconds())
		if n, err := proxy.Do("DBSIZE"); n != int64(keys) {
			return nil, fmt.Errorf("%v of %d keys are left after the %s (%v)", n, keys, command, err)
		}
	}
	return seconds, nil
}
