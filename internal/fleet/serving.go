package fleet

import (
	"time"

	"ringmain/internal/fleet/presence"
	"ringmain/internal/state"
)

// This file tells load balancers and Sentinel listeners whether this proxy can serve the pool.

// contacts has the contact of each server in the plan. It is immutable.
type contacts map[string]contact

// contact has the latest times at which a server has shown that this proxy reaches its machine, and at which it had a slow command of
// this proxy.
type contact struct{ reached, excused time.Duration }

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
			c := before[address]
			if reached[address] {
				c.reached = asked
			}
			if i < len(f.options) && f.options[i].Facts.Slow() {
				c.excused = asked
			}
			next[address] = c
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
	if all := f.contacts.Load(); all != nil {
		now := f.world.Clock()
		r.Servers = len(*all)
		for _, c := range *all {
			switch {
			case now-c.reached < fleetPermit:
			case now-c.excused < fleetPermit:
				r.Excused++
			default:
				r.Silent++
			}
		}
	}
	return r
}
