package cli

import (
	"fmt"
	"time"

	"ringmain/internal/api"
	"ringmain/internal/metric"
	"ringmain/internal/state/advice"
	"ringmain/internal/wording"
)

// topFigures are the counters of a running Ringmain, from /api/stats, /api/keys and /api/pools.
type topFigures struct {
	site advice.Site
	api.Figures
	api.PoolList
	Keys  api.KeyList               `json:"-"`
	rates map[api.Server]usageRates // set by since
}

// topLoad is the load between two readings of the figures. All rates are per second.
type topLoad struct {
	version       string
	clients       int
	buffers       int // bytes
	commands      float64
	errors        float64
	durations     latency
	servers       []serverLoad
	keys          api.KeyList
	keysNeedToken bool // and are missing for that reason
	site          advice.Site
}

// serverLoad is the load of a server. All rates are per second.
type serverLoad struct {
	name        string
	state       string
	trouble     string // why it is not up, or refuses commands
	usage       topUsage
	hitPercent  *float64 // of this proxy's clients; nil without lookups
	commands    float64
	durations   latency
	errors      float64
	inFlight    int
	replication *api.Replication // or nil
}

// latency has the median and the 99th percentile of the durations of commands.
type latency struct{ median, p99 time.Duration }

// since returns the load between an earlier reading of the figures and this one. If Ringmain was restarted after the
// earlier reading, since returns the load since the restart. It keeps the usageRates in f for the next call.
func (f *topFigures) since(before *topFigures) *topLoad {
	seconds := max(f.At.Sub(before.At).Seconds(), 0.001)
	if f.Commands.Duration.Count < before.Commands.Duration.Count {
		before = &topFigures{}
	}
	l := &topLoad{version: f.Version, clients: f.Clients.Connected, buffers: f.Buffers.Bytes, keys: f.Keys, site: f.site}
	l.keysNeedToken = f.Protected && f.HasToken && f.Keys.ByCommands == nil && f.Keys.Seconds == 0
	l.commands = float64(f.Commands.Duration.Count-before.Commands.Duration.Count) / seconds
	l.durations = f.latencySince(f.Commands.Duration, before.Commands.Duration)
	for name, n := range f.Commands.Results {
		if name != "ok" {
			l.errors += rate(n, before.Commands.Results[name], seconds)
		}
	}
	f.rates = map[api.Server]usageRates{}
	for _, p := range f.Pools {
		for _, state := range p.Servers {
			state = state.Here()
			now, earlier := f.server(p.Name, state.Node), before.server(p.Name, state.Node)
			id := api.Server{Pool: p.Name, Node: state.Node}
			usage := topUsage{Usage: now.Usage}
			usage.follow(topUsage{Usage: earlier.Usage, usageRates: before.rates[id]})
			f.rates[id] = usage.usageRates
			s := serverLoad{name: p.Name + "/" + state.Node, state: state.State, usage: usage, replication: state.Replication}
			s.commands = rate(now.Requests.Count, earlier.Requests.Count, seconds)
			if hits, misses := rate(now.ClientHits, earlier.ClientHits, seconds), rate(now.ClientMisses, earlier.ClientMisses, seconds); hits+misses > 0 {
				s.hitPercent = new(100 * hits / (hits + misses))
			}
			s.durations = f.latencySince(now.Requests, earlier.Requests)
			s.errors, s.inFlight = rate(now.Errors, earlier.Errors, seconds), now.InFlight
			oom := metric.FailedOOM.String()
			refusal := metric.FailedRefused.String()
			switch {
			case s.state != "up":
				s.trouble = state.Reason
			case now.Causes[oom] > earlier.Causes[oom], now.Full && !state.Replica:
				s.trouble = "is full and refuses writes (OOM): raise its maxmemory, or add a server"
				if p.Spread != nil && p.Spread.Anchor == state.Node {
					s.trouble = "is full and refuses writes (OOM): raise its maxmemory, or spread more keys: see ringmain status"
				}
			case now.Causes[refusal] > earlier.Causes[refusal]:
				s.trouble = "refuses commands: INFO errorstats on the server shows why"
			default:
				s.trouble = state.Replication.Shortage()
			}
			l.servers = append(l.servers, s)
		}
	}
	return l
}

// server returns the counters of a server. They are all 0 if f has none.
func (f *topFigures) server(pool, node string) *api.ServerFigures {
	for i := range f.Servers {
		if s := &f.Servers[i]; s.Pool == pool && s.Node == node {
			return s
		}
	}
	return &api.ServerFigures{}
}

func rate(now, before uint64, seconds float64) float64 {
	return float64(now-min(before, now)) / seconds
}

// latencySince returns the latency of the commands between two readings, estimated from the buckets of their durations.
func (f *topFigures) latencySince(now, before api.Durations) latency {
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
	return fmt.Sprintf("ringmain %s: %s", printable(l.version), wording.Count(l.clients, "client"))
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
		orDash(s.hitPercent, whole), orDash(u.Memory, whole), orDash(u.memoryPercent(), whole), orDash(u.Keys, whole), orDash(u.evictionRate, whole)) +
		replicaColumns(s.replication)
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

// keysCommand returns the command that shows hot keys which need the token.
func (l *topLoad) keysCommand() string {
	switch {
	case l.site.InChart():
		return "add --keys --config " + l.site.File()
	case l.site.InPod:
		return "add --keys"
	}
	return "sudo ringmain top --keys"
}
