package admin

import (
	"time"

	"ringmain/internal/admin/api"
	"ringmain/internal/metric"
	"ringmain/internal/pools/advice"
	"ringmain/internal/pools/state"
)

// reading is the state of the process at one time. The status and the history compare two readings. It does not change once
// it is in the history.
type reading struct {
	at   time.Time
	site advice.Site
	traffic
	pools   []api.PoolState
	servers map[api.Server]serverReading
	quorums []quorumState
	reloads ReloadStats
	// unsynced says since when replicas have not been in sync, see joinWatch.
	unsynced map[replicaName]time.Time
	// uncounted says since when nodes have lacked the write counter that they should have, see counterWatch.
	uncounted map[api.Server]time.Time

	stalls     stallReport
	storeCalls *metric.Histogram // see Store
	slowStore  *slowness         // nil unless the speedWatch finds these calls slow
	slowDisks  []api.SlowDisk    // not in the history

	outdated         []api.OutdatedClients // not in the history
	certificates     []Certificate         // not in the history
	staleCredentials []StaleCredential

	buffers, bufferLimit int // bytes
	blocked, stopping    bool
}

// traffic counts the commands of the process, or those for a server.
type traffic struct {
	commands uint64
	errors   uint64 // commands with any error reply
	duration metric.Histogram
}

func trafficOf(d api.Durations, commands, errors uint64) traffic {
	return traffic{commands, errors, histogramOf(d)}
}

// serverReading has the figures of a server.
type serverReading struct {
	traffic
	api.Usage
	address, word string
	inFleet       bool
	falls         int
	oom           uint64 // commands that it refused because it was full
	waits         []api.Wait
	// replies and replicas are as in metric.Server.
	replies  metric.Histogram
	replicas []api.ReplicaFigures
	// slow is nil unless the speedWatch finds the server slow. slowReplicas has those of its replicas that it finds slow, by address.
	slow         *slowness
	slowReplicas map[string]*slowness
}

// read takes a reading. Its counters can be figuresAge old.
func (a *Admin) read() *reading {
	f := a.figures()
	r := &reading{at: f.At, site: a.opt.Site, pools: a.opt.Operator.Pools(), servers: map[api.Server]serverReading{}, quorums: a.quorums(f.At),
		buffers: f.Buffers.Bytes, bufferLimit: f.Buffers.Limit, blocked: !a.Alive(), stopping: a.phase.Load() == draining}
	if a.opt.Process != nil {
		r.reloads = a.opt.Process().Reloads
	}
	for _, n := range f.Commands.Results {
		r.commands += n
	}
	r.traffic = trafficOf(f.Commands.Duration, r.commands, r.commands-f.Commands.Results[metric.ResultOK.String()])
	for _, s := range f.Servers {
		r.servers[api.Server{Pool: s.Pool, Node: s.Node}] = serverReading{traffic: trafficOf(s.Requests, s.Requests.Count, s.Errors), Usage: s.Usage,
			waits: s.Waits, oom: s.Causes[metric.FailedOOM.String()], replies: histogramOf(s.Replies), replicas: s.Replicas}
	}
	r.stalls, r.storeCalls = a.stalls.report(), a.opt.storeCalls()
	r.addStates()
	a.speeds.observe(r)
	a.joins.observe(r)
	a.counters.observe(r)
	return r
}

// startGrace is how long a server of a pool that has just been started or reloaded does not count as down.
const startGrace = 5 * time.Second

// addStates completes r.servers from r.pools, and gives those their waits. Unusable servers become "down", and those in their
// startGrace "starting".
func (r *reading) addStates() {
	for _, p := range r.pools {
		for i := range p.Servers {
			s := &p.Servers[i]
			*s = s.Here()
			if s.Condition.Code == state.NotInUseYet && r.at.Sub(s.Since) < startGrace {
				s.State = "starting"
			}
			one := r.servers[api.Server{Pool: p.Name, Node: s.Node}]
			s.Waits = one.waits
			one.address, one.word, one.falls, one.inFleet = s.Address, s.Word(), s.Falls, p.View != nil
			r.servers[api.Server{Pool: p.Name, Node: s.Node}] = one
		}
	}
}

// carryOver gives servers that are in use, but have no figures, those of the reading before. After a reload, new health checks need a
// moment to get them, which would look like a drop in memory.
func (r *reading) carryOver(before *reading) {
	for name, s := range r.servers {
		old := before.servers[name]
		if (s.word == "up" || s.word == "starting") && s.Usage == (api.Usage{}) && s.address == old.address && r.at.Sub(old.ReportedAt) < 3*historyStep {
			s.Usage = old.Usage
			r.servers[name] = s
		}
	}
}
