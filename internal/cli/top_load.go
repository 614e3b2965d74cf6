package cli

import (
	"fmt"
	"time"

	"ringmain/internal/config"
)

// topFigures are the counters of a running Ringmain, from /api/stats, /api/keys and /api/pools.
type topFigures struct {
	Version string
	At      time.Time
	Clients struct{ Connected int }
	// Commands.Results has the number of commands with each result. All results except ok are errors.
	Commands struct {
		Results  map[string]uint64
		Duration topDurations
	}
	Buffers struct{ Bytes int }
	Bounds  []float64 `json:"latency_bounds_seconds"`
	Servers []struct {
		Pool, Node string
		Requests   topDurations
		Errors     uint64
		InFlight   int `json:"in_flight"`
	}
	Keys topKeys `json:"-"`
	topPools
}

type topPools struct {
	Pools []struct {
		Name    string
		Servers []struct{ Node, State, Reason string }
	}
}

// topDurations counts durations in buckets. The upper bounds of the buckets are in topFigures.Bounds. The last bucket has no
// upper bound.
type topDurations struct {
	Count   uint64
	Buckets []uint64
}

// topLoad is the load between two readings of the figures. All rates are per second.
type topLoad struct {
	version   string
	clients   int
	buffers   int // bytes
	commands  float64
	errors    float64
	durations latency
	servers   []serverLoad
	keys      topKeys
}

// serverLoad is the load of a server. All rates are per second.
type serverLoad struct {
	name          string
	state, reason string
	commands      float64
	durations     latency
	errors        float64
	inFlight      int
}

// latency has the median and the 99th percentile of the durations of commands.
type latency struct{ median, p99 time.Duration }

// since returns the load between an earlier reading of the figures and this one. If Ringmain was restarted after the
// earlier reading, since returns the load since the restart.
func (f *topFigures) since(before *topFigures) *topLoad {
	seconds := max(f.At.Sub(before.At).Seconds(), 0.001)
	if f.Commands.Duration.Count < before.Commands.Duration.Count {
		before = &topFigures{}
	}
	l := &topLoad{version: f.Version, clients: f.Clients.Connected, buffers: f.Buffers.Bytes, keys: f.Keys}
	l.commands = float64(f.Commands.Duration.Count-before.Commands.Duration.Count) / seconds
	l.durations = f.latencySince(f.Commands.Duration, before.Commands.Duration)
	for name, n := range f.Commands.Results {
		if name != "ok" {
			l.errors += rate(n, before.Commands.Results[name], seconds)
		}
	}
	for _, p := range f.Pools {
		for _, state := range p.Servers {
			s := serverLoad{name: p.Name + "/" + state.Node, state: state.State, reason: state.Reason}
			now, earlier := f.server(p.Name, state.Node), before.server(p.Name, state.Node)
			s.commands = rate(now.requests.Count, earlier.requests.Count, seconds)
			s.durations = f.latencySince(now.requests, earlier.requests)
			s.errors, s.inFlight = rate(now.errors, earlier.errors, seconds), now.inFlight
			l.servers = append(l.servers, s)
		}
	}
	return l
}

// serverCounters are the counters of a server. They are all 0 if topFigures has no counters for this server.
type serverCounters struct {
	requests topDurations
	errors   uint64
	inFlight int
}

func (f *topFigures) server(pool, node string) serverCounters {
	for _, s := range f.Servers {
		if s.Pool == pool && s.Node == node {
			return serverCounters{s.Requests, s.Errors, s.InFlight}
		}
	}
	return serverCounters{}
}

func rate(now, before uint64, seconds float64) float64 {
	return float64(now-min(before, now)) / seconds
}

// latencySince returns the latency of the commands between two readings, estimated from the buckets of their durations.
func (f *topFigures) latencySince(now, before topDurations) latency {
	added := make([]uint64, len(now.Buckets))
	total := uint64(0)
	for i, n := range now.Buckets {
		if i < len(before.Buckets) {
			n -= min(before.Buckets[i], n)
		}
		added[i] = n
		total += n
	}
	return latency{f.quantile(added, total, 0.5), f.quantile(added, total, 0.99)}
}

// quantile returns a quantile of the durations. For example, if part is 0.99, 99 % of the durations are at most as long as
// the result. quantile assumes that the durations in a bucket are spread evenly between the bounds of this bucket. The last
// bucket has no upper bound, so quantile assumes that all its durations are equal to the lower bound.
func (f *topFigures) quantile(buckets []uint64, total uint64, part float64) time.Duration {
	rank := part * float64(total)
	below, lower := 0.0, 0.0
	for i, n := range buckets {
		if i >= len(f.Bounds) {
			break
		}
		if n > 0 && below+float64(n) >= rank {
			return seconds(lower + (f.Bounds[i]-lower)*(rank-below)/float64(n))
		}
		below, lower = below+float64(n), f.Bounds[i]
	}
	return seconds(lower) * time.Duration(min(total, 1))
}

func seconds(s float64) time.Duration { return time.Duration(s * float64(time.Second)) }

// summary describes the whole process in one line.
func (l *topLoad) summary() string {
	return fmt.Sprintf("ringmain %s: %s, %.0f commands/s, p50 %s ms, p99 %s ms, %.0f errors/s, buffers %.1f MiB",
		printable(l.version), config.Count(l.clients, "client"), l.commands, inMillis(l.durations.median), inMillis(l.durations.p99), l.errors, float64(l.buffers)/(1<<20))
}

// String returns a line of the table. topHeading has the names of the columns.
func (s serverLoad) String() string {
	return fmt.Sprintf("%-24s %-10s %11.0f %9s %9s %9.0f %9d", clipped(printable(s.name), 24), clipped(printable(s.state), 10), s.commands,
		inMillis(s.durations.median), inMillis(s.durations.p99), s.errors, s.inFlight)
}

// topHeading has the names of the columns.
var topHeading = fmt.Sprintf("%-24s %-10s %11s %9s %9s %9s %9s", "SERVER", "STATE", "COMMANDS/S", "P50 MS", "P99 MS", "ERRORS/S", "PENDING")

func inMillis(d time.Duration) string { return fmt.Sprintf("%.2f", d.Seconds()*1000) }

// clipped returns a text of at most n characters. If the text is longer, its end is replaced with "…".
func clipped(text string, n int) string {
	if r := []rune(text); len(r) > n {
		return string(r[:n-1]) + "…"
	}
	return text
}
