package main

import (
	"fmt"
	"runtime"
	"slices"
	"strings"
	"time"
)

// write writes the report and its chart into the folder for results.
func (c *comparison) write() error {
	name := "comparison"
	if c.quick {
		name = "quick"
	}
	if err := writeResult(c.out, name+".svg", c.chart()); err != nil {
		return err
	}
	return writeResult(c.out, name+".md", c.markdown(name+".svg"))
}

// displayName returns the name that a target has in reports.
func displayName(target string) string {
	switch target {
	case ringmain:
		return "Ringmain"
	case direct:
		return "redis-server"
	}
	return target
}

// programs returns the targets with their versions, such as "Ringmain, twemproxy 0.5.0 and redis-server 7.0.15".
func (c *comparison) programs() string {
	var names []string
	for _, t := range c.targets {
		names = append(names, strings.TrimSpace(displayName(t)+" "+c.versions[t]))
	}
	last := len(names) - 1
	if last == 0 {
		return names[0]
	}
	return strings.Join(names[:last], ", ") + " and " + names[last]
}

func (c *comparison) markdown(chartFile string) string {
	var b strings.Builder
	fmt.Fprintf(&b, "# %s side by side\n\n", c.programs())
	fmt.Fprintf(&b, "%s, %d CPUs, %s, %s.\n\n", machine(), runtime.NumCPU(), runtime.Version(), c.started.Format(time.DateOnly))
	fmt.Fprintf(&b, "[![CPU time of each program for one command](%s)](%[1]s)\n\n", chartFile)
	c.summary(&b, false)
	c.summary(&b, true)
	c.method(&b)
	c.details(&b)
	c.idleTable(&b)
	if len(c.failures) > 0 {
		b.WriteString("## Failed measurements\n\n")
		for _, f := range c.failures {
			fmt.Fprintf(&b, "- %s\n", f)
		}
	}
	return strings.TrimSpace(b.String()) + "\n"
}

func (c *comparison) method(b *strings.Builder) {
	fmt.Fprintf(b, "## Method\n\n"+
		"`make bench` starts all programs on one machine, which also runs the load generator, redis-benchmark. Before that, other\n"+
		"programs used %.0f %% of the CPUs. Each proxy has one thread for its clients and three redis-servers without persistence,\n"+
		"which it reaches over TCP. `redis-server` is a single one without a proxy. Unless a load says otherwise, 50 clients send\n"+
		"one command at a time, and values have 32 bytes. For each load, short runs first find twemproxy's best buffer size (`-m`).\n\n", 100*c.noise)
	if c.loops != 1 {
		fmt.Fprintf(b, "Ringmain has %d threads (`-loops`).\n\n", c.loops)
	}
	if c.busy {
		b.WriteString("For each CPU, another process calculates checksums all the time (`-busy`).\n\n")
	}
	rounds := c.rounds
	for _, r := range c.results {
		rounds = min(rounds, len(r.series[c.targets[0]])) // the time budget can end a load early
	}
	fmt.Fprintf(b, "The programs take turns, in %d rounds with runs of about %v; it took %v in total. Figures are medians of the runs, and\n"+
		"ratios are medians of the ratios within each round.\n", rounds, c.slice, c.took.Round(time.Second))
	b.WriteString("\n- **CPU** is the user and system time for one command.\n" +
		"- **Farthest run** is the largest factor between the CPU time of a single run and the median.\n\n")
}

// summary writes a table of the proxies' CPU times, for clients on TCP or on a Unix socket.
func (c *comparison) summary(b *strings.Builder, socket bool) {
	if socket {
		b.WriteString("## Clients on a Unix socket\n\n")
	} else {
		b.WriteString("## Clients on TCP\n\nCPU µs for one command, without the servers behind a proxy.\n\n")
	}
	b.WriteString("| load |")
	for _, t := range c.targets {
		fmt.Fprintf(b, " %s |", displayName(t))
	}
	peer := map[bool]string{false: twemproxy, true: "the better peer"}[slices.Contains(c.targets, predixy)]
	fmt.Fprintf(b, " of %s's |", peer)
	columns := len(c.targets) + 3
	if socket {
		b.WriteString(" of Ringmain's on TCP |")
		columns++
	}
	fmt.Fprintf(b, " p99, of twemproxy's |\n|%s\n", strings.Repeat("---|", columns))
	for _, r := range c.results {
		fmt.Fprintf(b, "| %s |", r.title)
		for _, t := range c.targets {
			fmt.Fprintf(b, " %s |", short(r.series[sideName(t, socket)].median(cpu)))
		}
		fmt.Fprintf(b, " %s |", short(r.relativeToBest(socket, cpu)))
		if socket {
			fmt.Fprintf(b, " %s |", short(medianRatio(r.series[sideName(ringmain, true)], r.series[ringmain], cpu)))
		}
		fmt.Fprintf(b, " %s |\n", short(r.relative(twemproxy, socket, p99)))
	}
	b.WriteString("\n")
}

// details writes a table with the other medians of each load and program.
func (c *comparison) details(b *strings.Builder) {
	b.WriteString("## Servers, throughput and latency\n\n" +
		"| load | program | CPU µs with servers | farthest run | commands/s | p50 ms | p99 ms |\n|---|---|---|---|---|---|---|\n")
	for _, r := range c.results {
		for _, socket := range []bool{false, true} {
			for _, t := range c.targets {
				s, name := r.series[sideName(t, socket)], displayName(t)
				if t == twemproxy {
					name += fmt.Sprintf(" -m %d", r.buffer)
				}
				fmt.Fprintf(b, "| %s | %s | %s | %s | %s | %.3f | %.3f |\n", r.title, sideName(name, socket),
					short(s.median(bothCPU)), short(s.spread(cpu)), short(s.median(rps)), s.median(p50), s.median(p99))
			}
		}
	}
	b.WriteString("\n")
}

func (c *comparison) idleTable(b *strings.Builder) {
	if len(c.idle) > 0 {
		fmt.Fprintf(b, "## Idle proxies\n\nEach proxy was watched once, for %v. Each client has sent one `GET` before. Resident memory includes the pages of\n"+
			"the program's file, which all its processes share.\n\n", 10*c.slice)
		b.WriteString("| servers | clients | proxy | % of a core | resident MiB | without the file |\n|---|---|---|---|---|---|\n")
		for _, r := range c.idle {
			fmt.Fprintf(b, "| %d | %d | %s | %s | %s | %s |\n", r.servers, r.clients, displayName(r.target), short(r.cpu),
				short(float64(r.resident)/(1<<20)), short(float64(r.own)/(1<<20)))
		}
		b.WriteString("\n")
	}
	if len(c.startup) > 0 {
		fmt.Fprintf(b, "## Start\n\nThe time from the start of the process until it answers the first `PING`, as the median of %d starts.\n\n| proxy | time |\n|---|---|\n", startups)
		for _, r := range c.startup {
			fmt.Fprintf(b, "| %s | %v |\n", displayName(r.target), r.median)
		}
	}
}
