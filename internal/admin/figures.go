package admin

import (
	"sync"
	"time"

	"ringmain/internal/metric"
)

// figures are the counters that the dashboard shows. They count from the start of the process.
type figures struct {
	Version string `json:"version"`
	// At is the time at which the counters were read.
	At time.Time `json:"at"`
	// Protected is set if only operators with the token can see what clients do.
	Protected bool `json:"activity_needs_token"`
	Clients   struct {
		Connected int    `json:"connected"`
		Accepted  uint64 `json:"accepted"`
		Refused   uint64 `json:"refused"`
	} `json:"clients"`
	Commands struct {
		Results  map[string]uint64 `json:"results"`
		Duration durations         `json:"duration"`
	} `json:"commands"`
	Buffers struct {
		Bytes int `json:"bytes"`
		Limit int `json:"limit_bytes"`
	} `json:"buffers"`
	// Bounds are the upper bounds of durations.Buckets, in seconds. The last bucket has no upper bound.
	Bounds  []float64       `json:"latency_bounds_seconds"`
	Servers []serverFigures `json:"servers"`
}

// serverFigures are the counters of a server.
type serverFigures struct {
	Pool     string    `json:"pool"`
	Node     string    `json:"node"`
	Requests durations `json:"requests"`
	// Errors counts the commands that failed on the server, and Causes splits them by metric.Failure.
	Errors uint64            `json:"errors"`
	Causes map[string]uint64 `json:"errors_by_cause"`
	// ConnectionErrors also grows while no client sends anything.
	ConnectionErrors uint64 `json:"connection_errors"`
	InFlight         int    `json:"in_flight"`
	// Full is set if the server has reached its limit, and does not evict.
	Full bool `json:"full,omitempty"`
	usage
}

// durations is a metric.Histogram of durations, for JSON.
type durations struct {
	Count   uint64   `json:"count"`
	Seconds float64  `json:"seconds"`
	Buckets []uint64 `json:"buckets"`
}

func durationsOf(h *metric.Histogram) durations { return durations{h.Count(), h.Sum, h.Buckets[:]} }

// figuresAge is the maximum age of the figures. Even if many people look at the dashboard, the event loops copy
// their counters at most twice a second.
const figuresAge = time.Second / 2

// lastFigures keeps the latest figures.
type lastFigures struct {
	mu sync.Mutex
	figures
}

// figures returns the current figures. Callers must not change them.
func (a *Admin) figures() figures {
	a.last.mu.Lock()
	defer a.last.mu.Unlock()
	if time.Since(a.last.At) >= figuresAge {
		a.last.figures = a.readFigures()
	}
	return a.last.figures
}

func (a *Admin) readFigures() figures {
	servers := a.opt.Servers()
	readings, _ := a.reader.read()
	total := sum(readings, len(a.opt.Families), len(servers))
	f := figures{Version: a.opt.Version, At: time.Now().UTC(), Servers: []serverFigures{}}
	f.Protected = !a.activityIsPublic()
	for i := range metric.Bounded {
		f.Bounds = append(f.Bounds, metric.Bound(i))
	}
	f.Clients.Connected, f.Buffers.Bytes = total.Connected, total.Buffers
	if a.opt.Process != nil {
		p := a.opt.Process()
		f.Clients.Accepted, f.Buffers.Limit = p.Accepted, p.BufferLimit
		for _, n := range p.Refused {
			f.Clients.Refused += n
		}
	}
	var all metric.Commands
	for i := range total.Commands {
		all.Add(&total.Commands[i])
	}
	f.Commands.Results, f.Commands.Duration = map[string]uint64{}, durationsOf(&all.Duration)
	for i, n := range all.Results {
		f.Commands.Results[metric.Result(i).String()] = n
	}
	usages := a.opt.usages()
	for i, s := range servers {
		if s.Node == "" {
			continue
		}
		counted := &total.Servers[i]
		one := serverFigures{Pool: s.Pool, Node: s.Node, Requests: durationsOf(&counted.Duration), InFlight: counted.InFlight,
			Causes: map[string]uint64{}, Full: usages[s].reaches(1), usage: usages[s]}
		for cause, n := range counted.Failed {
			one.Errors += n
			one.Causes[metric.Failure(cause).String()] = n
		}
		for _, n := range counted.Errors {
			one.ConnectionErrors += n
		}
		f.Servers = append(f.Servers, one)
	}
	return f
}
