package admin

import (
	"sync"
	"time"

	"ringmain/internal/admin/findings"
	"ringmain/internal/api"
	"ringmain/internal/metric"
)

func durationsOf(h *metric.Histogram) api.Durations {
	return api.Durations{Count: h.Count(), Seconds: h.Sum, Buckets: h.Buckets[:]}
}

func histogramOf(d api.Durations) metric.Histogram {
	h := metric.Histogram{Sum: d.Seconds}
	copy(h.Buckets[:], d.Buckets)
	return h
}

// lastFigures keeps the latest figures.
type lastFigures struct {
	mu sync.Mutex
	api.Figures
}

// figures returns the current figures. Callers must not change them.
func (a *Admin) figures() api.Figures {
	a.last.mu.Lock()
	defer a.last.mu.Unlock()
	if time.Since(a.last.At) >= findings.FiguresAge {
		a.last.Figures = a.readFigures()
	}
	return a.last.Figures
}

func (a *Admin) readFigures() api.Figures {
	servers := a.opt.Servers()
	readings, _ := a.reader.read()
	total := sum(readings, len(a.opt.Families), len(servers))
	f := api.Figures{Version: a.opt.Version, At: time.Now().UTC(), Servers: []api.ServerFigures{}}
	f.Protected = !a.activityIsPublic()
	if t := a.token.Load(); t != nil {
		f.HasToken, f.TokenFile = true, t.file
	}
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
		one := api.ServerFigures{Pool: s.Pool, Node: s.Node, Requests: durationsOf(&counted.Duration), InFlight: counted.InFlight,
			Causes: map[string]uint64{}, Full: usages[s].Reaches(1), Usage: usages[s], Waits: waitsOf(counted.Waits)}
		one.Outage = outageOf(counted.Waited.Latest, f.At)
		one.ClientHits, one.ClientMisses = counted.Lookups.Hits, counted.Lookups.Misses
		one.Replies = durationsOf(&counted.Replies)
		for _, r := range counted.Replicas {
			one.Replicas = append(one.Replicas, api.ReplicaFigures{Address: r.Address, Delay: durationsOf(&r.Delay)})
		}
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
