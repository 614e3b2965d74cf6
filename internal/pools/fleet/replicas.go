package fleet

import (
	"slices"
	"time"
)

// This file tells the health checks and the coordinator which servers of nodes with replicas do not answer requests for the plan.

// findSilentReplicas notes the replicas that have answered no request for a permit's time, or whose echoes do not arrive. The members
// vote on them, because a proxy that alone is cut off from a replica must not have it dropped. It also notes the overdue primaries.
func (f *Fleet) findSilentReplicas(now time.Duration) {
	p := f.follower.Plan()
	if p == nil {
		return
	}
	var silent, overdue []string
	for i := range p.Servers {
		if primary := p.Servers[i].Address; f.heard.silenceOf(primary, now) >= overdueTime {
			overdue = append(overdue, primary)
		}
		for _, address := range p.Servers[i].Replicas.List() {
			if f.heard.isSilent(address, now) || f.options[i].Facts.IsMute(address) {
				silent = append(silent, address)
			}
		}
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.silent, f.overdue = silent, overdue
}

// overdueTime is a silence of two rounds. A takeover adds 1.1 s, and both together must be longer than a usual stall.
const overdueTime = 2*askInterval - askInterval/8

// isOverdue reports whether a primary has missed the latest two rounds.
func (f *Fleet) isOverdue(address string) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Contains(f.overdue, address)
}

// suspectSilentPrimaries begins the health check of each primary that has just missed its first request, which saves a failover up to
// health.interval.
func (f *Fleet) suspectSilentPrimaries() {
	p := f.applied.Load()
	if p == nil {
		return
	}
	for slot, s := range p.Servers {
		if h := f.heard[s.Address]; s.Replication != nil && s.Down == "" && h.answered > 0 && len(h.open) == 1 {
			f.options[slot].Suspect(false)
		}
	}
}

// silentReplicas returns the result of findSilentReplicas, which must not be changed.
func (f *Fleet) silentReplicas() []string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.silent
}

func (f *Fleet) setAgreedSilent(addresses []string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.agreedSilent = addresses
}

// isSilent implements topology.FleetSettings.Silent.
func (f *Fleet) isSilent(address string) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Contains(f.agreedSilent, address)
}
