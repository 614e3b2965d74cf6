package fleet

import (
	"context"
	"time"

	"ringmain/internal/pace"
	"ringmain/internal/state"
)

// A coordinator cannot promote, attach or store through a server that it does not reach. So it leaves its role to a member that does.

const (
	// resignAfter is how long the coordinator keeps its role while its health checks fail on a server that most members reach.
	resignAfter = 4 * fleetPermit
	// yieldAfter is the same for a pool with replicas, while another member reaches more of its servers.
	yieldAfter = fleetPermit
	// noticeTime is how much later than this member another one can notice that a server has fallen silent, on a calm machine.
	noticeTime = askInterval * 5 / 4
)

// reach compares how many servers of a pool with replicas the members reach.
type reach struct {
	// own is the number of servers that answer this member, and fell when that has last become less.
	own  int
	fell time.Duration
	// isOutdone is set if another member has reported more since.
	isOutdone bool
}

// countReached counts the servers that have answered, and have not been silent for a permit's time.
func (f *Fleet) countReached(now time.Duration) {
	p := f.follower.Plan()
	if p == nil { // no server has a notice if they have restarted out of the coordinator's reach
		p = state.FirstPlan(f.files.storedLayout().Servers)
	}
	var nodes []state.Planned
	if p.HasReplicas() {
		nodes = p.Servers
	}
	reached := 0
	for _, s := range nodes {
		for _, address := range s.Servers() {
			if f.heard[address].answered > 0 && !f.heard.isSilent(address, now) {
				reached++
			}
		}
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if reached < f.reach.own {
		f.reach.fell = now
	}
	f.reach.own = reached
}

func (f *Fleet) reached() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.reach.own
}

// compareReach updates reach.isOutdone with the reports of the members.
func (f *Fleet) compareReach(m *members, now time.Duration) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.reach.isOutdone = false
	for _, name := range m.live(now) {
		other := m.known[name]
		if name != m.own && !other.undated && other.Reached > f.reach.own && other.after > f.reach.fell+noticeTime+m.slack {
			f.reach.isOutdone = true
		}
	}
}

func (f *Fleet) isOutdone() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.reach.isOutdone
}

// isCutOff reports whether this proxy does not reach a server that most other proxies reach, or fewer than another member.
func (f *Fleet) isCutOff() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	for i := range f.unexcused(f.unrefuted()) {
		if f.agreed[i].IsZero() {
			return true
		}
	}
	return f.reach.isOutdone
}

// awaitCutOff returns true once this coordinator has been cut off for too long, and false if ctx ends first.
func (f *Fleet) awaitCutOff(ctx context.Context) bool {
	tick := pace.Every(f.world, askInterval)
	cutOff, outdone := f.world.Clock(), f.world.Clock()
	for tick.Wait(ctx, nil) {
		now := f.world.Clock()
		if !f.isCutOff() || f.files.liveAt(now) == nil { // the others' votes may be stuck in the store
			cutOff = now
		}
		if !f.isOutdone() {
			outdone = now
		}
		if now-cutOff > resignAfter+2*f.slack(now) || now-outdone >= yieldAfter {
			f.log.Warn("another proxy should decide which servers are in use: this one does not reach a server that others reach", "pool", f.pool)
			return true
		}
	}
	return false
}
