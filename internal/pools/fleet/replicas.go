package fleet

import (
	"slices"
	"time"
)

// This file finds out which replicas the members cannot reach. A coordinator that alone is cut off from one must not drop it.

// findSilentReplicas notes the awaited replicas that have answered no request for a permit's time. asked is the time of the latest.
func (f *Fleet) findSilentReplicas(asked time.Duration) {
	p := f.follower.Plan()
	if p == nil {
		return
	}
	var silent []string
	for i := range p.Servers {
		for _, replica := range p.Servers[i].Replication.Awaited() {
			if asked-f.heard[replica.Address] >= fleetPermit {
				silent = append(silent, replica.Address)
			}
		}
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.silent = silent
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
