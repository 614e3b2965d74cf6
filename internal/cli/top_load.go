package cli

import (
	"fmt"
	"time"

	"ringmain/internal/admin"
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
	Servers []serverCounters
	Keys    topKeys `json:"-"`
	topPools
}

type topPools struct {
	Pools []struct {
		Name    string
		View    *struct{} // nil without a fleet
		Servers []struct {
			Node, State, Reason string
			Replica             bool
			Unusable            *struct{ Reason string }
		}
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
	polled    bool // a hit rate is left out, see admin.PollsDominate
}

// serverLoad is the load of a server. All rates are per second.
type serverLoad struct {
	name      string
	state     string
	trouble   string // why it is not up, or refuses commands
	usage     topUsage
	commands  float64
	durations latency
	errors    float64
	inFlight  int
}

// latency has the median and the 99th percentile of the durations of commands.
type latency struct{ median, p99 time.Duration }

// since returns the load between an earlier reading of the figures and this one. If Ringmain was restarted after the
// earlier reading, since returns the load since the restart. It keeps the rates of topUsage in f for the next call.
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
			if state.Unusable != nil {
				state.State, state.Reason = "down", state.Unusable.Reason
			}
			now, earlier := f.server(p.Name, state.Node), before.server(p.Name, state.Node)
			now.follow(earlier.topUsage)
			s := serverLoad{name: p.Name + "/" + state.Node, state: state.State, usage: now.topUsage}
			s.commands = rate(now.Requests.Count, earlier.Requests.Count, seconds)
			if p.View != nil && s.usage.hitPercent != nil && admin.PollsDominate(s.commands, s.usage.readRate) {
				s.usage.hitPercent, l.polled = nil, true
			}
			s.durations = f.latencySince(now.Requests, earlier.Requests)
			s.errors, s.inFlight = rate(now.Errors, earlier.Errors, seconds), now.InFlight
			switch {
			case s.state != "up":
				s.trouble = state.Reason
			case now.Causes.OOM > earlier.Causes.OOM, now.Full && !state.Replica:
				s.trouble = "is full and refuses writes (OOM): raise its maxmemory, or add a server"
			case now.Causes.Refused > earlier.Causes.Refused:
				s.trouble = "refuses commands: INFO errorstats on the server shows why"
			}
			l.servers = append(l.servers, s)
		}
	}
	return l
}

// serverCounters are the counters of a server.
type serverCounters struct {
	Pool, Node string
	Requests   topDurations
	Errors     uint64
	Causes     struct{ OOM, Refused uint64 } `json:"errors_by_cause"`
	InFlight   int                           `json:"in_flight"`
	Full       bool
	topUsage
}

// server returns the counters of a server. They are all 0 if f has none.
func (f *topFigures) server(pool, node string) *serverCounters {
	for i := range f.Servers {
		if s := &f.Servers[i]; s.Pool == pool && s.Node == node {
			return s
		}
	}
	return &serverCounters{}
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
func (l *topLoad) summary() string { return l.process() + ", " + l.traffic() + ", " + l.memory() }

func (l *topLoad) process() string {
	return fmt.Sprintf("ringmain %s: %s", printable(l.version), config.Count(l.clients, "client"))
}

func (l *topLoad) traffic() string {
	return fmt.Sprintf("%.0f commands/s, p50 %s ms, p99 %s ms, %.0f errors/s", l.commands, inMillis(l.durations.median), inMillis(l.durations.p99), l.errors)
}

func (l *topLoad) memory() string { return fmt.Sprintf("buffers %.1f MiB", float64(l.buffers)/(1<<20)) }

// String returns the line for other programs, with exact numbers. Scripts rely on the order of the columns.
func (s serverLoad) String() string {
	u := s.usage
	return fmt.Sprintf("%-24s %-10s %11.0f %9s %9s %9.0f %9d %3s %11s %3s %9s %6s", clipped(printable(s.name), 24), clipped(printable(s.state), 10), s.commands,
		inMillis(s.durations.median), inMillis(s.durations.p99), s.errors, s.inFlight,
		orDash(u.hitPercent, whole), orDash(u.Memory, whole), orDash(u.memoryPercent(), whole), orDash(u.Keys, whole), orDash(u.evictionRate, whole))
}

func (s serverLoad) isWell() bool { return s.state == "up" && s.trouble == "" }

func inMillis(d time.Duration) string { return fmt.Sprintf("%.2f", d.Seconds()*1000) }

// clipped returns a text of at most n characters. If the text is longer, its end is replaced with "…".
func clipped(text string, n int) string {
	if r := []rune(text); len(r) > n {
		return string(r[:n-1]) + "…"
	}
	return text
}
