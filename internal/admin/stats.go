package admin

import (
	"ringmain/internal/admin/findings"
	"ringmain/internal/api"
	"ringmain/internal/metric"
)

// LoopStats are the counters and the current state of an event loop.
type LoopStats struct {
	metric.Clients
	// Connected is the number of connected clients.
	Connected int
	// Commands[i] has the counters for Options.Families[i]. Servers[i] has the counters for server i of the list
	// that Options.Servers returns. If one of these lists is shorter than its list of names, the missing counters
	// are zero.
	Commands []metric.Commands
	Servers  []ServerStats
	// Iterations is the number of iterations of the loop.
	Iterations uint64
	// Posted is the number of functions that were passed to Loop.Post, but that the loop has not called yet.
	Posted int
	// Buffers is the size of all buffers of the loop's connections, in bytes.
	Buffers int
	// Quorums has the statistics of the quorums whose locks and counters run on this loop.
	Quorums []api.QuorumStats
	Near    metric.Near
}

// ServerStats are the statistics of a server in one event loop.
type ServerStats struct {
	metric.Server
	// Down is set if new commands for the server fail at once.
	Down bool
	// InFlight is the number of requests without a reply yet.
	InFlight int
	// Queued is the size of the requests that the kernel has not accepted yet, in bytes.
	Queued int
	// Dedicated is the number of dedicated connections.
	Dedicated int
	// Waits has the commands that have waited for the server for long.
	Waits metric.Waits
}

// ProcessStats are the counters of the whole process.
type ProcessStats struct {
	// Accepted is the number of clients that have connected since the start, including refused
	// ones.
	Accepted uint64
	Refused  [metric.Refusals]uint64
	// FailedUpgrades is how many upgrades have failed since this process was started.
	FailedUpgrades uint64
	// BufferLimit is the limit for all buffers, in bytes.
	BufferLimit int
	Reloads     findings.ReloadStats
	// NearBytes is the size of the near cache, in bytes. NearInvalidated is the number of changed keys that servers have
	// reported to the near cache.
	NearBytes       int
	NearInvalidated uint64
	Traces          TraceStats
}

// TraceStats counts the traced commands. Sent: the collector got the trace. Dropped: the queue of traces was full. Failed:
// the collector did not accept the trace.
type TraceStats struct{ Sent, Dropped, Failed uint64 }

// sum adds the counters of all event loops. In the result, Commands has an element for each command family, and Servers
// has an element for each server.
func sum(readings []*loopCounters, families, servers int) LoopStats {
	total := LoopStats{Commands: make([]metric.Commands, families), Servers: make([]ServerStats, servers)}
	for _, r := range readings {
		if r == nil {
			continue
		}
		total.Clients.Add(&r.Clients)
		total.Near.Add(&r.Near)
		total.Connected += r.Connected
		total.Buffers += r.Buffers
		for i := range r.Commands[:min(len(r.Commands), families)] {
			total.Commands[i].Add(&r.Commands[i])
		}
		for i := range r.Servers[:min(len(r.Servers), servers)] {
			total.Servers[i].add(&r.Servers[i])
		}
	}
	return total
}

// add adds the statistics of another event loop.
func (s *ServerStats) add(o *ServerStats) {
	s.Server.Add(&o.Server)
	s.Down = s.Down || o.Down
	s.InFlight += o.InFlight
	s.Queued += o.Queued
	s.Dedicated += o.Dedicated
	for _, w := range o.Waits {
		s.Waits.Add(w)
	}
}
