package main

import (
	"fmt"
	"runtime"
	"strings"
	"time"
)

// pairing is a row of the table of ratios: the result of side, divided by that of other.
type pairing struct {
	load        string
	side, other string
	number      string
	pick        func(sample) float64
}

var pairings = func() []pairing {
	all := []pairing{
		{hotP1, countersSide, plainSide, "throughput", rps},
		{hotP1, memorySide, plainSide, "throughput", rps},
		{hotP1, countersSide, durableSide, "throughput", rps},
		{hotP16, countersSide, durableSide, "throughput", rps},
		{thousandKeys, countersSide, durableSide, "throughput", rps},
		{hotP1, countersSide, durableSide, "p99", p99},
		{hotP16, countersSide, durableSide, "p99", p99},
		{lockPair + ", c=1", locksSide, redsyncSide, "p50", p50},
		{fmt.Sprintf("%s, c=%d", lockPair, manyClients), locksSide, redsyncSide, "p50", p50},
		{farQuorum, inTurnsSide, pingSide, "p50", p50},
	}
	for _, n := range etcdClients {
		all = append(all, pairing{againstEtcd, countersSide, etcdSide(n), "throughput", rps})
	}
	return all
}()

func (r *quorumReport) fileName() string {
	if r.quick {
		return "quorum-quick.md"
	}
	return "quorum.md"
}

func (r *quorumReport) loadCase(name string) *loadCase {
	for _, d := range r.loadCases {
		if d.name == name {
			return d
		}
	}
	return nil
}

func (r *quorumReport) markdown() string {
	var b strings.Builder
	b.WriteString("# Locks and counters side by side with others\n\n")
	fmt.Fprintf(&b, "%s, %d CPUs, %s, %s. The clients, proxies and servers share this machine. Their data is on %s,\n"+
		"where an fsync takes %v (median).\n\n",
		machine(), runtime.NumCPU(), runtime.Version(), r.started.Format(time.DateOnly), r.disk, r.fsync.Round(time.Microsecond))
	fmt.Fprintf(&b, "Each side of the comparison takes its turn, in runs of about %v. All figures are medians of up to %d runs; it took\n"+
		"%v in total. To compare two sides, the ratio of their results is calculated for each turn, and the table shows the median\n"+
		"of these ratios.\n\n", r.slice, r.rounds, r.took.Round(time.Second))
	b.WriteString("| side | what is measured |\n|---|---|\n" +
		"| `counters`, `locks` | Ringmain with a quorum of three redis-servers, which have `appendonly yes`, `appendfsync always` and `noeviction` |\n" +
		"| `plain` | `INCR` through Ringmain on a single redis-server, without AOF or with `appendfsync always` |\n" +
		"| `redsync` | The lock library redsync, directly on the same three servers |\n" +
		"| `etcd` | etcd with three members and default settings, which write their logs to disk with fsync. The clients use the leader. They change one key with compare-and-swap, once per round trip, and only successful changes count. |\n\n")
	fmt.Fprintf(&b, "- Event loops of Ringmain: %d\n"+
		"- **P** is the number of commands that a client sends at a time, and **c** is the number of clients.\n"+
		"- **`INCR`** comes from redis-benchmark with %d clients. After each run, the sum of the counters is checked.\n"+
		"- **Locks** are taken with `SET NX PX`, and released with the script from the documentation of Redis. The clients use go-redis and\n"+
		"  no fencing numbers. No two clients want the same lock.\n"+
		"- **CPU** is the user and system time for one operation: of the proxy, of all servers, and of the load generator, which\n"+
		"  includes the libraries of redsync and etcd.\n\n", r.loops, manyClients)
	r.ratioTable(&b)
	r.diskCost(&b)
	r.roundTripTable(&b)
	r.medianTable(&b)
	if len(r.failures) > 0 {
		b.WriteString("\n## Failed measurements\n\n")
		for _, f := range r.failures {
			fmt.Fprintf(&b, "- %s\n", f)
		}
	}
	return b.String()
}

func (r *quorumReport) ratioTable(b *strings.Builder) {
	b.WriteString("## Ratios\n\n| load | clients | number | ratio of | to | is |\n|---|---|---|---|---|---|\n")
	for _, p := range pairings {
		measured := r.loadCase(p.load)
		if measured == nil {
			continue
		}
		ratio := measured.ratio(p.side, p.other, p.pick)
		fmt.Fprintf(b, "| %s | %d | %s | %s | %s | %s |\n", p.load, measured.clients, p.number, p.side, p.other, short(ratio))
	}
	b.WriteString("\n")
}

// diskCost writes a paragraph that says how much throughput the disk costs. It compares two
// quorums: the files of one are on a disk, and the files of the other are in memory.
func (r *quorumReport) diskCost(b *strings.Builder) {
	hot := r.loadCase(hotP1)
	if hot == nil {
		return
	}
	fmt.Fprintf(b, "## What the disk costs\n\n"+
		"The servers of a quorum sync each change to disk, because a server that forgets its promises could undo a change. For\n"+
		"%q, counters reach %s of their throughput with files in memory (`%s`). A plain server with\n"+
		"`appendfsync always` reaches %s of its throughput without AOF.\n\n",
		hotP1, short(hot.ratio(countersSide, memorySide, rps)), memoryFolder, short(hot.ratio(durableSide, plainSide, rps)))
}

// roundTripTable writes the latencies on distant servers, as multiples of a PING's.
func (r *quorumReport) roundTripTable(b *strings.Builder) {
	var rows strings.Builder
	for _, distance := range distances {
		d := r.loadCase(distance.name)
		if d == nil {
			continue
		}
		roundTrip := d.series[pingSide].median(p50)
		for _, s := range d.sides {
			if m := d.series[s.name]; s.name != pingSide {
				fmt.Fprintf(&rows, "| %s | %s | %s | %s | %s |\n", d.name, s.name,
					short(m.median(p50)/roundTrip), short(m.median(p99)/roundTrip), short(100*m.mean(failedShare)))
			}
		}
	}
	if rows.Len() == 0 {
		return
	}
	fmt.Fprintf(b, "## Round trips\n\n"+
		"Relays delay all data to and from the servers, whose files are in memory. A round trip is the median time of a `PING` through a relay.\n"+
		"`locks` and `redsync` take and release a lock. The sidecars together get %d commands a second, at random times, however slow their\n"+
		"replies are. No number may come twice. Failures are those of all runs.\n\n"+
		"| load | side | p50 | p99 | failed, %% |\n|---|---|---|---|---|\n%s\n", crowdRate, rows.String())
}

func (r *quorumReport) medianTable(b *strings.Builder) {
	b.WriteString("## Medians\n\n| load | side | operations/s | p50 ms | p99 ms | CPU µs/op: proxy | servers | load | rounds |\n|---|---|---|---|---|---|---|---|---|\n")
	for _, d := range r.loadCases {
		for _, s := range d.sides {
			m := d.series[s.name]
			if len(m) == 0 {
				continue
			}
			fmt.Fprintf(b, "| %s | %s |", d.name, s.name)
			for _, pick := range []func(sample) float64{rps, p50, p99, cpu, serversCPU, loadCPU} {
				fmt.Fprintf(b, " %s |", short(m.median(pick)))
			}
			fmt.Fprintf(b, " %d |\n", len(m))
		}
	}
}
