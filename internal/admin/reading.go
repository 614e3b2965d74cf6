package admin

import (
	"ringmain/internal/admin/findings"
	"ringmain/internal/api"
	"ringmain/internal/metric"
)

// read takes a reading. Its counters can be FiguresAge old.
func (a *Admin) read() *findings.Reading {
	f := a.figures()
	r := &findings.Reading{At: f.At, Site: a.opt.Site, Pools: a.opt.Operator.Pools(), Servers: map[api.Server]findings.ServerReading{}, Quorums: a.quorums(f.At),
		Buffers: f.Buffers.Bytes, BufferLimit: f.Buffers.Limit, Blocked: !a.Alive(), Stopping: a.phase.Load() == draining}
	if a.opt.Process != nil {
		r.Reloads = a.opt.Process().Reloads
	}
	for _, n := range f.Commands.Results {
		r.Commands += n
	}
	r.Traffic = trafficOf(f.Commands.Duration, r.Commands, r.Commands-f.Commands.Results[metric.ResultOK.String()])
	for _, s := range f.Servers {
		r.Servers[api.Server{Pool: s.Pool, Node: s.Node}] = findings.ServerReading{Traffic: trafficOf(s.Requests, s.Requests.Count, s.Errors), Usage: s.Usage,
			Waits: s.Waits, Outage: s.Outage, OOM: s.Causes[metric.FailedOOM.String()], Replies: histogramOf(s.Replies), Replicas: s.Replicas,
			Lookups: metric.Lookups{Hits: s.ClientHits, Misses: s.ClientMisses}}
	}
	r.Stalls, r.StoreCalls = a.stalls.report(), a.opt.storeCalls()
	r.AddStates()
	a.speeds.observe(r)
	a.joins.Observe(r)
	a.counters.Observe(r)
	return r
}

func trafficOf(d api.Durations, commands, errors uint64) findings.Traffic {
	return findings.Traffic{Commands: commands, Errors: errors, Duration: histogramOf(d)}
}

// carryOver gives servers that are in use, but have no figures, those of the reading before. After a reload, new health checks need a
// moment to get them, which would look like a drop in memory.
func carryOver(before, r *findings.Reading) {
	for name, s := range r.Servers {
		old := before.Servers[name]
		if (s.Word == "up" || s.Word == "starting") && s.Usage == (api.Usage{}) && s.Address == old.Address && r.At.Sub(old.ReportedAt) < 3*historyStep {
			s.Usage = old.Usage
			r.Servers[name] = s
		}
	}
}
