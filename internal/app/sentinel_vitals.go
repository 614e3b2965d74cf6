package app

import (
	"cmp"
	"context"
	"time"

	"ringmain/internal/pools"
	"ringmain/proxy/sentinel"
)

// This file tells the Sentinel listeners how the pools are.

const (
	vitalsInterval = time.Second
	// downAfter is how long trouble must last to be reported. Clients refuse a master that is down, so in a pool whose commands wait for a
	// failover, that takes downAfterWaiting.
	downAfter        = 4 * time.Second
	downAfterWaiting = 10 * time.Second
)

// vitals turns the samples for one name into its health.
type vitals struct {
	health sentinel.Health
	// nodeDown and unserved are the times of the first samples with that trouble, or zero if the latest one is without it.
	nodeDown, unserved time.Time
}

func (v *vitals) take(sample pools.Vitals, now time.Time) {
	lasts := func(since *time.Time, isTrouble bool, limit time.Duration) bool {
		if !isTrouble {
			*since = time.Time{}
			return false
		}
		*since = cmp.Or(*since, now)
		return now.Sub(*since).Round(vitalsInterval) >= limit
	}
	limit := downAfter
	if sample.Waits {
		limit = downAfterWaiting
	}
	v.health = sentinel.Health{Replicas: sample.Replicas, Quorum: sample.Quorum, NoQuorum: sample.NoQuorum, Follows: sample.Follows,
		NodeDown: lasts(&v.nodeDown, sample.NodeDown || !sample.Serves, downAfter), Unserved: lasts(&v.unserved, !sample.Serves, limit)}
}

// watchVitals keeps the health of all names up to date until ctx ends.
func (a *App) watchVitals(ctx context.Context) error {
	tick := time.NewTicker(vitalsInterval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
		if a.takeVitals() {
			a.publishNames()
		}
	}
}

// takeVitals takes a sample for each name, and reports whether any health has changed.
func (a *App) takeVitals() (changed bool) {
	s := &a.sentinels
	s.mu.Lock()
	defer s.mu.Unlock()
	for name, named := range s.names {
		was := named.vitals.health
		named.vitals.take(a.pools.Vitals(named.pools), time.Now())
		s.names[name], changed = named, changed || named.vitals.health != was
	}
	return changed
}
