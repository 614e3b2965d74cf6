package findings

import (
	"time"

	"ringmain/internal/api"
	"ringmain/internal/consensus/misfit"
	"ringmain/internal/metric"
	"ringmain/internal/state"
	"ringmain/internal/state/advice"
)

// Reading is the state of the process at one time. The status and the history compare two readings. It does not change once
// it is in the history.
type Reading struct {
	At   time.Time
	Site advice.Site
	// HasServerCLI is set if advice.ServerCLI is installed, as on a generated machine. It is not in the history.
	HasServerCLI bool
	// FromFlags is set if flags or variables take the place of a file. It is not in the history either.
	FromFlags bool
	// FlagLocks has the patterns of locks if FromFlags is set. It is not in the history either.
	FlagLocks []string
	// Machines is nil unless the chart's scaler has told this member. It is not in the history.
	Machines api.Machines
	Traffic
	Pools   []api.PoolState
	Servers map[api.Server]ServerReading
	Quorums []Quorum
	Reloads ReloadStats
	// unsynced says since when replicas have not been in sync, see JoinWatch.
	unsynced map[replicaName]time.Time
	// uncounted says since when nodes have lacked the write counter that they should have, see CounterWatch.
	uncounted map[api.Server]time.Time

	Stalls     StallReport
	StoreCalls *metric.Histogram // see admin.Store
	SlowStore  *Slowness         // nil unless admin's speedWatch finds these calls slow
	SlowDisks  []api.SlowDisk    // not in the history

	UnwritableDisks []api.UnwritableDisk // not in the history

	Outdated         []api.OutdatedClients // not in the history
	Certificates     []Certificate         // not in the history
	StaleCredentials []StaleCredential
	HiddenCounters   []api.HiddenCounters // not in the history
	Misfits          misfit.Recent        // not in the history

	Buffers, BufferLimit int // bytes
	Blocked, Stopping    bool
}

// Traffic counts the commands of the process, or those for a server.
type Traffic struct {
	Commands uint64
	Errors   uint64 // commands with any error reply
	Duration metric.Histogram
}

// ServerReading has the figures of a server.
type ServerReading struct {
	Traffic
	api.Usage
	Address, Word string
	falls         int
	OOM           uint64 // commands that it refused because it was full
	Waits         []api.Wait
	Outage        *api.Outage
	// Lookups, Replies and Replicas are as in metric.Server.
	Lookups  metric.Lookups
	Replies  metric.Histogram
	Replicas []api.ReplicaFigures
	// Slow is nil unless admin's speedWatch finds the server slow. SlowReplicas has those of its replicas that it finds slow, by address.
	Slow         *Slowness
	SlowReplicas map[string]*Slowness
}

// startGrace is how long a server of a pool that has just been started or reloaded does not count as down.
const startGrace = 5 * time.Second

// AddStates completes r.Servers from r.Pools, and gives those their waits. Unusable servers become "down", and those in their
// startGrace "starting".
func (r *Reading) AddStates() {
	for _, p := range r.Pools {
		for i := range p.Servers {
			s := &p.Servers[i]
			*s = s.Here()
			if s.Condition.Code == state.NotInUseYet && r.At.Sub(s.Since) < startGrace {
				s.State = "starting"
			}
			one := r.Servers[api.Server{Pool: p.Name, Node: s.Node}]
			s.Waits, s.Outage = one.Waits, one.Outage
			one.Address, one.Word, one.falls = s.Address, s.Word(), s.Falls
			r.Servers[api.Server{Pool: p.Name, Node: s.Node}] = one
		}
	}
}

// ReloadStats are the counters of reloads.
type ReloadStats struct {
	Applied, Refused uint64
	// Since is when the configuration came into force. LastFailed is set if the latest reload was refused.
	Since      time.Time
	LastFailed bool
}

// Slowness has the mean times of replies, in seconds. Peers is 0 if there are none; for a replica, it is the time of its primary.
// Stall is a lower bound for the mean of the replies that have stalled.
type Slowness struct{ Own, Peers, Stall float64 }

// Growth is how much a counter has grown, or 0 if it has been reset.
func Growth[T uint64 | float64](before, after T) float64 { return float64(after - min(before, after)) }

// FiguresAge is the maximum age of the figures. Even if many people look at the dashboard, the event loops copy
// their counters at most twice a second.
const FiguresAge = time.Second / 2
