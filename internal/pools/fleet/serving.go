package fleet

import (
	"time"

	"ringmain/internal/pools/presence"
	"ringmain/internal/pools/state"
)

// This file tells load balancers and Sentinel listeners whether this proxy can serve the pool.

// contacts has the latest time at which each server in the plan has shown that this proxy reaches its machine. It is immutable.
type contacts map[string]time.Duration

// noteContacts is called after a round of requests for the plan. reached has the servers that have answered or refused the connection.
func (f *Fleet) noteContacts(reached map[string]bool, asked time.Duration) {
	p := f.follower.Plan()
	if p == nil {
		return
	}
	var before contacts
	if c := f.contacts.Load(); c != nil {
		before = *c
	}
	next := contacts{}
	for i, s := range p.Servers {
		if s.Name == "" {
			continue
		}
		for _, address := range s.Servers() {
			if next[address] = before[address]; reached[address] || i < len(f.options) && f.options[i].Facts.Slow() {
				next[address] = asked
			}
		}
	}
	f.contacts.Store(&next)
}

// Reach says whether this proxy can serve any key of the pool, and how many servers it misses. Any goroutine may call it.
func (f *Fleet) Reach() (r presence.Reach) {
	if p := f.applied.Load(); p != nil {
		for i, s := range p.Servers[:min(len(p.Servers), state.MaxSlots)] {
			r.Serves = r.Serves || s.Name != "" && s.Down == "" && f.permits[i].Valid() && f.refused[i].Load() == nil
		}
	}
	if c := f.contacts.Load(); c != nil {
		now := f.world.Clock()
		r.Servers = len(*c)
		for _, reached := range *c {
			if now-reached >= fleetPermit {
				r.Silent++
			}
		}
	}
	return r
}
