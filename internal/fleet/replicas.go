package fleet

import (
	"slices"
	"time"
)

// This file tells the health checks and the coordinator which servers of nodes with replicas do not answer requests for the plan.

// findSilentReplicas notes the replicas that have answered no request for a permit's time, or whose echoes do not arrive. The members
// vote on them, because a proxy that alone is cut off from a replica must not have it dropped. It also updates silences.
func (f *Fleet) findSilentReplicas(now time.Duration) {
	p := f.follower.Plan()
	if p == nil {
		return
	}
	var silent []string
	var silences map[string]time.Duration
	for i := range p.Servers {
		for _, address := range p.Servers[i].Servers() {
			if silence := f.heard.silenceOf(address, now); silence > 0 {
				if silences == nil {
					silences = map[string]time.Duration{}
				}
				silences[address] = silence
			}
		}
		for _, address := range p.Servers[i].Replicas.List() {
			if f.heard.isSilent(address, now) || f.options[i].Facts.IsMute(address) {
				silent = append(silent, address)
			}
		}
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.silent, f.silences = silent, silences
}

// A silent server gets 1.5 s before a controller gives it up, in case it only stalls. A new coordinator counts the time before its term.
const (
	// overdueRounds is the silence of a primary as a takeover begins. The takeover adds 1.1 s.
	overdueRounds = 2
	// lostRounds is the silence of a replica that need not be asked again.
	lostRounds = 6
)

// hasMissed reports whether the server at an address has left so many of the latest rounds unanswered.
func (f *Fleet) hasMissed(address string, rounds time.Duration) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.silences[address] >= rounds*askInterval-askInterval/8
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
