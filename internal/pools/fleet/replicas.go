package fleet

import (
	"slices"
	"time"
)

// This file tells the health checks and the coordinator which servers of nodes with replicas do not answer requests for the plan.

// findSilentReplicas notes the replicas that have answered no request for a permit's time, or whose echoes do not arrive. asked is the
// time of the latest request. The members vote on them, because a proxy that alone is cut off from a replica must not have it dropped.
func (f *Fleet) findSilentReplicas(asked time.Duration) {
	p := f.follower.Plan()
	if p == nil {
		return
	}
	var silent []string
	for i := range p.Servers {
		for _, address := range p.Servers[i].Replicas.List() {
			if f.silenceOf(address, asked) >= fleetPermit || f.options[i].Facts.IsMute(address) {
				silent = append(silent, address)
			}
		}
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.silent = silent
}

// silenceOf returns for how long a server has left requests unanswered, up to the one at the time asked. It is 0 for a server that has not
// been asked yet, because the answers to that request have only just listed it.
func (f *Fleet) silenceOf(address string, asked time.Duration) time.Duration {
	first, isAsked := f.firstAsked[address]
	if !isAsked {
		return 0
	}
	return asked - max(first, f.heard[address])
}

// suspectSilentPrimaries begins the health check of each primary that has just missed its first request, which saves a failover up to
// health.interval.
func (f *Fleet) suspectSilentPrimaries(asked time.Duration) {
	p := f.applied.Load()
	if p == nil {
		return
	}
	for slot, s := range p.Servers {
		silence := asked - f.heard[s.Address]
		if s.Replication != nil && s.Down == "" && silence > 0 && silence < askInterval*3/2 {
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
