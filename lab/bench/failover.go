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

const (
	// firstKeys is the number of writes that are acknowledged before the writers start.
	firstKeys = 10_000
	// calm is how long the writers run before a fault, and after service has returned.
	calm = time.Second
	// replicaLag is how long the replication stream is held before a kill.
	replicaLag = 400 * time.Millisecond
	// A hang or a cut lasts for shortestOutage, and then until service returns. A measurement gives up after longestOutage.
	shortestOutage, longestOutage = 5 * time.Second, 30 * time.Second
)

// primaryFault is a way in which a primary fails.
type primaryFault struct {
	name, title string
	begin       func(context.Context, *deployment) error
	// end is nil if the fault is not undone.
	end func(*deployment) error
	// splits is set if one writer stays on the primary's side.
	splits bool
}

var primaryFaults = []primaryFault{
	{name: "kill", title: "is killed", begin: func(_ context.Context, d *deployment) error {
		d.killPrimary()
		return nil
	}},
	{name: "lag", title: "is killed while its replica lags", begin: func(ctx context.Context, d *deployment) error {
		err := d.network.Hold(d.replica, d.primary)
		pauseFor(ctx, replicaLag)
		d.killPrimary()
		return err
	}},
	{
		name: "freeze", title: "is frozen",
		begin: func(_ context.Context, d *deployment) error { return d.primary.Stop() },
		end:   func(d *deployment) error { return d.primary.Continue() },
	},
	{
		name: "cut", title: "is cut off with one client", splits: true,
		begin: func(_ context.Context, d *deployment) error { return d.network.Isolate(d.primary, d.neighbour) },
		end:   func(d *deployment) error { return d.network.Heal() },
	},
	{name: "restart", title: "restarts empty at once", begin: func(_ context.Context, d *deployment) error {
		d.killPrimary()
		return d.restartPrimary()
	}},
}

const failoverHeading = `# A primary fails

%s, %s. Proxies, servers and clients share this machine.

` + "`make bench-failover`" + ` sets up each system anew for each fault, and measures it once. A cell has the acknowledged writes that
are missing afterwards, and the longest time for which a client got no write acknowledged.
`

const failoverMethod = `
## Method

- Each system has one primary with one replica, without persistence, behind relays that can hold data back. The replication stream
  passes a relay too, so even a plain kill can lose a write that is not replicated yet. The cluster has two more primaries, which
  only vote.
- Three sentinels have ` + "`down-after-milliseconds 1000`, and the cluster `cluster-node-timeout 1000`" + `. Ringmain has its defaults, with
  ` + "`timeouts.request: 1s`" + `. The fleet has three Raft members and a follower.
- After %d first keys, %d clients each set a new key, wait for the reply, and pause for %v. After an error or %v without a
  reply, a client connects again: to its proxy, or to the primary that a sentinel or the cluster names.
- A lagging replica gets nothing for %v before the kill. Ringmain acknowledges nothing meanwhile, so its time includes this.
- A freeze or a cut lasts for %v, or until service returns. In a cut, one client stays with the primary, and its wait does not
  count. In the fleet, it uses the follower, which is cut off too. A sole proxy stays with the primary, so it drops the replica.
- Primaries that freeze together are in a pool of %d nodes, each with a replica and without relays, so that a fleet keeps its majority.
  %d nodes have a client each. Either one of their primaries freezes, or all do. The time to notice a freeze varies by about a second
  with the moment of the next health check, and the slowest node counts.
`

// runFailover measures the loss and the pause that each fault causes in each system, and writes failover.md.
func runFailover(ctx context.Context, o options) error {
	systems, err := chosen("-systems", o.systems, failoverSystems, func(s failoverSystem) string { return s.name })
	if err != nil {
		return err
	}
	names, err := chosen("-only", o.only, faultNames(), func(name string) string { return name })
	if err != nil {
		return err
	}
	scratch := &fleet{}
	defer scratch.close()
	binary, err := scratch.ringmainBinary(ctx, o)
	if err != nil {
		return err
	}
	var report strings.Builder
	fmt.Fprintf(&report, failoverHeading, machine(), time.Now().Format(time.DateOnly))
	single := slices.DeleteFunc(slices.Clone(primaryFaults), func(f primaryFault) bool { return !slices.Contains(names, f.name) })
	if len(single) > 0 {
		if err := reportFaults(ctx, &report, binary, systems, single); err != nil {
			return err
		}
	}
	if slices.Contains(names, manyFrozen.name) {
		if err := reportManyFrozen(ctx, &report, binary, systems); err != nil {
			return err
		}
	}
	for _, fault := range machineFaults {
		if slices.Contains(names, fault.name) {
			if err := reportMachineFault(ctx, &report, binary, systems, fault); err != nil {
				return err
			}
		}
	}
	fmt.Fprintf(&report, failoverMethod, firstKeys, writerCount, writerPause, writerTimeout, replicaLag, shortestOutage,
		largePoolNodes, frozenTogether)
	fmt.Fprintf(&report, machinesMethod, shortestOutage, longestOutage)
	fmt.Fprintf(&report, starvedMethod, starvedRun, longestStall, starvedPatience)
	return publish(o, "failover.md", report.String())
}

// faultNames returns what -only can choose.
func faultNames() (names []string) {
	for _, fault := range primaryFaults {
		names = append(names, fault.name)
	}
	names = append(names, manyFrozen.name)
	for _, fault := range machineFaults {
		names = append(names, fault.name)
	}
	return names
}

// reportFaults measures each fault in each system, and adds the table to the report.
func reportFaults(ctx context.Context, report *strings.Builder, binary string, systems []failoverSystem, faults []primaryFault) error {
	report.WriteString("\n| the primary |")
	for _, system := range systems {
		fmt.Fprintf(report, " %s |", system.title)
	}
	report.WriteString("\n|---|" + strings.Repeat("---|", len(systems)) + "\n")
	for _, fault := range faults {
		fmt.Fprintf(report, "| %s |", fault.title)
		for _, system := range systems {
			result, err := measureFault(ctx, binary, system, fault)
			if err != nil {
				return err
			}
			fmt.Fprintf(report, " %v |", result)
		}
		report.WriteString("\n")
	}
	return nil
}

// chosen returns the elements that a flag's list names, or all if it is empty.
func chosen[T any](flag, list string, all []T, nameOf func(T) string) (picked []T, err error) {
	if list == "" {
		return all, nil
	}
	var names []string
	for _, element := range all {
		names = append(names, nameOf(element))
	}
	for name := range strings.SplitSeq(list, ",") {
		i := slices.Index(names, name)
		if i < 0 {
			return nil, fmt.Errorf("%s: %q is unknown: choose from %s", flag, name, strings.Join(names, ","))
		}
		picked = append(picked, all[i])
	}
	return picked, nil
}

// faultResult is what a fault has cost.
type faultResult struct {
	lost, acknowledged int
	pause              time.Duration
}

func (r faultResult) String() string {
	return fmt.Sprintf("%d of %d lost, %.2f s", r.lost, r.acknowledged, r.pause.Seconds())
}

// measureFault sets up a system for one fault, and prints the result.
func measureFault(ctx context.Context, binary string, system failoverSystem, fault primaryFault) (faultResult, error) {
	result, err := playFault(ctx, binary, system, fault)
	if err != nil {
		return result, fmt.Errorf("%s, %s: %w", system.name, fault.name, err)
	}
	fmt.Fprintf(os.Stderr, "%s, %s: %v\n", system.name, fault.name, result)
	return result, nil
}

func playFault(ctx context.Context, binary string, system failoverSystem, fault primaryFault) (r faultResult, err error) {
	d := &deployment{binary: binary, tags: slices.Repeat([]string{writtenTag}, writerCount)}
	defer d.close()
	if err := system.start(d, ctx); err != nil {
		return r, err
	}
	w, err := startWriters(ctx, d, fault.splits)
	if err != nil {
		return r, err
	}
	defer w.stop()
	pauseFor(ctx, calm)
	if err := fault.begin(ctx, d); err != nil {
		return r, err
	}
	began := time.Now()
	if fault.end != nil {
		pauseFor(ctx, shortestOutage)
	}
	pauseFor(ctx, writerTimeout) // for replies that were on their way
	for since := time.Now(); !w.servedSince(since); pauseFor(ctx, 10*time.Millisecond) {
		if ctx.Err() != nil || time.Since(began) > longestOutage {
			return r, errors.Join(ctx.Err(), fmt.Errorf("no service within %v", longestOutage))
		}
	}
	if fault.end != nil {
		if err := fault.end(d); err != nil {
			return r, err
		}
	}
	pauseFor(ctx, calm)
	w.stop()
	return w.result(ctx)
}
