package admin

import (
	"cmp"
	"math"
	"strconv"
	"time"

	"ringmain/internal/admin/findings"
	"ringmain/internal/api"
	"ringmain/internal/metric"
)

// point has the rates between two readings, and the levels at the second one.
type point struct {
	At          int64 `json:"at"` // Unix time in milliseconds
	Commands    gauge `json:"commands_per_second"`
	Errors      gauge `json:"errors_per_second"`
	Latency     gauge `json:"latency_seconds"`
	Slowest     gauge `json:"latency_p99_seconds"`
	HitRate     gauge `json:"hit_rate"`
	Evictions   gauge `json:"evictions_per_second"`
	Keys        gauge `json:"keys"`
	Memory      gauge `json:"memory_bytes"`
	MemoryLimit gauge `json:"memory_limit_bytes"`
}

// gauge is a value with seven digits. NaN means unknown, and is null in JSON.
type gauge float32

var unknown = gauge(math.NaN())

// MarshalJSON implements json.Marshaler.
func (g gauge) MarshalJSON() ([]byte, error) {
	if math.IsNaN(float64(g)) {
		return []byte("null"), nil
	}
	return strconv.AppendFloat(nil, float64(g), 'f', -1, 32), nil
}

func ratio(a, b float64) gauge {
	if b <= 0 {
		return unknown
	}
	return gauge(a / b)
}

// pointBetween compares two readings. A server that several pools share counts once, and a replica only adds its rates.
func pointBetween(before, r *findings.Reading) point {
	var sum usageSum
	seen := map[string]bool{}
	for _, pool := range r.Pools {
		for _, s := range pool.Servers {
			name, id := api.Server{Pool: pool.Name, Node: s.Node}, cmp.Or(s.Address, pool.Name+"/"+s.Node)
			sum.addLookups(before.Servers[name].Lookups, r.Servers[name].Lookups)
			if now := r.Servers[name]; !seen[id] && now.Usage != (api.Usage{}) {
				seen[id] = true
				sum.add(before.Servers[name], now, !s.Replica)
			}
		}
	}
	return newPoint(before.Traffic, r.Traffic, r.At, r.At.Sub(before.At), sum)
}

// serverPoint is a point for one server.
type serverPoint struct {
	Pool string `json:"pool"`
	Node string `json:"node"`
	point
}

// serverPoints compares two readings for each server.
func serverPoints(before, r *findings.Reading) []serverPoint {
	list := []serverPoint{}
	for _, pool := range r.Pools {
		for _, s := range pool.Servers {
			old, now := before.Servers[api.Server{Pool: pool.Name, Node: s.Node}], r.Servers[api.Server{Pool: pool.Name, Node: s.Node}]
			var sum usageSum
			sum.addLookups(old.Lookups, now.Lookups)
			sum.add(old, now, true)
			if old.Word == "" { // it has just joined
				old = now
			}
			list = append(list, serverPoint{pool.Name, s.Node, newPoint(old.Traffic, now.Traffic, r.At, r.At.Sub(before.At), sum)})
		}
	}
	return list
}

func newPoint(old, now findings.Traffic, at time.Time, span time.Duration, u usageSum) point {
	var buckets [metric.Bounded + 1]float64
	timed := 0.0
	for i := range buckets {
		buckets[i] = findings.Growth(old.Duration.Buckets[i], now.Duration.Buckets[i])
		timed += buckets[i]
	}
	u.limit.known = u.limit.known && !u.unlimited
	return point{
		At: at.UnixMilli(), Commands: ratio(findings.Growth(old.Commands, now.Commands), span.Seconds()), Errors: ratio(findings.Growth(old.Errors, now.Errors), span.Seconds()),
		Latency: ratio(findings.Growth(old.Duration.Sum, now.Duration.Sum), timed), Slowest: durationAt(0.99*timed, buckets[:]),
		HitRate: ratio(u.hits, u.hits+u.misses), Evictions: u.evictions.gauge(), Keys: u.keys.gauge(), Memory: u.memory.gauge(), MemoryLimit: u.limit.gauge(),
	}
}

// durationAt estimates the duration with this rank in a histogram, in seconds.
func durationAt(rank float64, buckets []float64) gauge {
	if rank == 0 {
		return unknown
	}
	lower := 0.0
	for i, n := range buckets[:metric.Bounded] {
		if rank <= n {
			return gauge(lower + (metric.Bound(i)-lower)*rank/n)
		}
		rank, lower = rank-n, metric.Bound(i)
	}
	return gauge(lower)
}

// usageSum adds up the servers' own figures, and the clients' lookups.
type usageSum struct {
	hits, misses        float64
	evictions           total // per second
	keys, memory, limit total
	unlimited           bool // a server has no limit
}

// addLookups adds those of a node between two readings. Its counters begin anew with its connections.
func (u *usageSum) addLookups(old, now metric.Lookups) {
	if now.Hits < old.Hits || now.Misses < old.Misses {
		old = metric.Lookups{}
	}
	u.hits += float64(now.Hits - old.Hits)
	u.misses += float64(now.Misses - old.Misses)
}

// add adds a server, and its keys and memory if stored is set. Counters need two readings of the same process, so a server that
// joins, leaves or restarts causes no spike.
func (u *usageSum) add(old, now findings.ServerReading, stored bool) {
	if old.Address == now.Address && !fell(old.Hits, now.Hits) && !fell(old.Misses, now.Misses) && !fell(old.Evictions, now.Evictions) {
		u.evictions.addRate(old.Evictions, now.Evictions, now.ReportedAt.Sub(old.ReportedAt).Seconds())
	}
	if stored {
		u.keys.add(now.Keys)
		u.memory.add(now.Memory)
		u.limit.add(now.MemoryLimit)
		u.unlimited = u.unlimited || now.MemoryLimit == nil
	}
}

func fell(before, after *int64) bool { return before != nil && after != nil && *after < *before }

// total is a sum of figures that can be absent.
type total struct {
	sum   float64
	known bool
}

func (t *total) add(n *int64) {
	if n != nil {
		t.sum, t.known = t.sum+float64(*n), true
	}
}

func (t *total) addRate(before, after *int64, seconds float64) {
	if before != nil && after != nil && seconds > 0 {
		t.sum, t.known = t.sum+float64(*after-*before)/seconds, true
	}
}

func (t total) gauge() gauge {
	if !t.known {
		return unknown
	}
	return gauge(t.sum)
}
