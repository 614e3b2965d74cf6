package topology

import (
	"fmt"
	"slices"
	"time"

	"ringmain/internal/pools/coordination"
	"ringmain/internal/pools/remote"
	"ringmain/internal/pools/state"
)

// FleetSettings are the Settings that only a coordinator has.
type FleetSettings struct {
	// Resume says how the previous Controller of these proxies used the servers. The new Controller continues in the same
	// way, and its first epoch is FirstEpoch. FirstEpoch must be higher than all earlier epochs. If Resume is nil, the
	// Controller examines the servers to find out which data it can use.
	Resume     []state.Planned
	FirstEpoch uint64
	// Resumed is the rest of the plan that a coordinator has found.
	Resumed state.Declaration
	// Lost reports whether another Controller may have replaced this one. It may be nil.
	Lost func() bool
	// Busy reports whether a server may be executing a slow command. Returns and the requests of operators then wait, because
	// they would fail, and could cost the command its reply. Busy may be nil.
	Busy func() bool
	// Silent reports whether most members do not reach the replica at an address. It may be nil.
	Silent func(address string) bool
	// Outsiders is OutsidersIn. If it is nil, the Controller does not search for them.
	Outsiders func(clientList string) []state.Outsider
	// File has the servers in the coordinator's configuration.
	File []state.Listed
	// Dissenter is nil unless the pool may take over from sidecars, see founding.go. It takes a reply to CLIENT LIST, and returns the host
	// of a proxy that places keys otherwise than File, or "". untold is set if a proxy does not show how it places them.
	Dissenter func(clientList string) (host string, untold bool)
	// These are the methods of the Coordinator. They may be nil if Settings.Moves is.
	Hush    func(on bool)
	Restart func(state.Layout)
	Rival   func() (certain, possible bool)
}

// fleet is the agreement of several proxies, through plans and permits. Its World is a Coordinator, and its successor has the plan.
type fleet struct {
	c   *Controller
	set *FleetSettings
	// restarted is set once the plan has turned out to be outdated.
	restarted bool
}

// terms allows few seals, because each makes commands wait for more than a permit.
func (*fleet) terms() terms {
	return terms{
		notices: true, stragglers: true, slowSteps: true,
		maxSeals: 4, sealPause: 3 * time.Second, shortestWait: 15 * poll,
	}
}

// resume continues to use the servers as the previous Controller did, see FleetSettings.Resume.
func (a *fleet) resume() bool {
	if a.set.Resume == nil || a.restarted {
		return false
	}
	c := a.c
	c.id = a.set.Resumed.ID
	c.epoch = max(a.set.FirstEpoch, a.set.Resumed.Epoch+1)
	for i, p := range a.set.Resume {
		if n := c.nodeIn(i); n != nil {
			n.use(p.Replication)
		}
	}
	var seen []*findings
	if c.records() {
		current := false
		seen, current = a.readRecords()
		if !current {
			a.restarted = true
			return false
		}
	}
	c.ensureID()
	now := c.world.Now()
	for i, p := range a.set.Resume {
		s := &c.servers[i]
		s.state, s.condition, s.since, s.runID = up, state.Condition{Code: state.InUse}, now, p.RunID
		s.dirty, s.drained, s.leftovers, s.marker = p.Dirty, p.Drained, p.Leftovers, unknownMarker
		s.strays = p.Strays
		s.unsearched = p.Unsearched
		s.emptiedAt = p.EmptiedAt
		s.restartedAt = p.RestartedAt
		s.foreign = p.Foreign
		s.hadKeys = p.Weight == 0 && p.Leftovers && a.set.Resumed.Intent == nil
		switch {
		case p.Rerouted:
			s.state, s.condition = rerouted, p.Condition
		case p.Down != "":
			s.state, s.condition = unserved, p.Condition
		}
		if s.state != up {
			c.recorder.resume(s, &p, a.set.Resume)
		}
		s.refugeUsed = s.state == up && !c.isDurable() // the previous Controller may have used the refuge
		if p.Name == "" {
			s.state = unserved
		} else if p.RunID != "" {
			c.known[c.member(i)] = true
		}
	}
	c.inherited, c.intent, c.startup.followed = a.set.Resumed.Intent, a.set.Resumed.Intent, c.epoch
	if c.records() {
		a.resumeProof(seen)
		c.revoke() // the previous coordinator may have ended between the markers of a switch and its plan
	}
	c.serve()
	c.started = true
	c.sweeper.secureInherited()
	for i := range c.servers {
		c.publishStatus(i)
	}
	return true
}

func (a *fleet) hush(on bool) {
	if a.set.Hush != nil {
		a.set.Hush(on)
	}
}

// arrange puts the servers into slots in their order, because a plan has no other.
func (*fleet) arrange(l state.Layout) state.Layout {
	if !slices.IsSorted(l.Order) {
		size := len(l.Servers)
		l, _ = l.Compact()
		l.Servers = append(l.Servers, make([]state.Listed, size-len(l.Servers))...)
	}
	l.Order = nil
	return l
}

func (*fleet) findLimits([]*findings) outLimits { return noLimits }
func (*fleet) renewLimits()                     {}
func (*fleet) wrote(*state.Marker) bool         { return true }
func (a *fleet) lost() bool                     { return a.set.Lost != nil && a.set.Lost() }

// mayHaveMarker accepts any marker of the same process while the coordinator does not know which to expect: it has not inspected
// the server yet, or the server has failed while it got a new marker.
func (a *fleet) mayHaveMarker(s *server, markerText string) bool {
	m, ok := state.ReadMarker(markerText, a.c.set.Pool)
	return ok && s.marker == unknownMarker && s.emptying == "" && m.RunID == s.runID
}

// findsBusy asks each server, so a slow command that has just begun is either over or known by then, and a proxy that is itself
// slow delays nothing.
func (a *fleet) findsBusy() bool {
	if a.set.Busy == nil {
		return false
	}
	c := a.c
	for i := range c.servers {
		if c.servers[i].state != up {
			continue
		}
		if _, err := c.call(i, c.set.Refuge, "GET", state.MarkerKey); err != nil && a.set.Busy() {
			return true
		}
	}
	return false
}

func (a *fleet) findsSilent(address string) bool { return a.set.Silent == nil || a.set.Silent(address) }

// finishCommands has nothing to do, because the commands have had the time of a permit.
func (*fleet) finishCommands(int) {}

func (a *fleet) mayDrainDurable() error {
	if n := a.c.count(); a.c.countInUse() <= coordination.Quorum(n, true) {
		return state.Refused(fmt.Sprintf("cannot be drained, because the proxies need a majority of the %d servers: add one first", n))
	}
	return nil
}

func (a *fleet) abandonCommand(node string, next state.Layout) string {
	if i := state.Find(next.Servers, node); i >= 0 {
		return fmt.Sprintf("ringmain servers %s move %s %s --yes", a.c.set.Pool, node, next.Servers[i].Address)
	}
	return fmt.Sprintf("ringmain servers %s remove %s --yes", a.c.set.Pool, node)
}

// admit keeps the slot's report, which follows the members' votes.
func (*fleet) admit(int) {}

// release leaves a note or the marker, by which a fleet recognises a former server, and the notice, which leads followers to the others.
func (a *fleet) release(slot int) {
	if a.c.servers[slot].hadKeys {
		a.c.retire(slot)
	}
}

func (a *fleet) commitRequests() { a.c.serve() }

// commitSweep writes one plan, after the last server. Until then, the plan lists more leftovers than there are, which is safe.
func (a *fleet) commitSweep() {
	if !a.c.needsSweep() {
		a.c.serve()
	}
}

// flushRefuges flushes all dirty refuges, so that a single plan reports them.
func (a *fleet) flushRefuges([]int) {
	c := a.c
	flushed := false
	for _, i := range c.dirtyRefuges() {
		if c.cleanRefuge(i) {
			flushed = true
		} else {
			c.servers[i].retry = c.world.Now().Add(c.set.Interval) // or settle would begin a round for each server that fails
		}
	}
	if flushed {
		c.serve()
	}
}

// The other proxies follow the plan, so they are welcome.

func (*fleet) inspect(int) bool { return true }

// closes spares the health checks of outsiders, by which they are found. A pool that was not managed until now also spares their
// commands, because they are about to follow.
func (a *fleet) closes(conn remote.Conn) bool {
	isFounding := a.c.startup.founds && !a.c.started
	return !conn.Subscribes && !conn.ShowsBadge() && !(isFounding && conn.IsUnplanned())
}

func (a *fleet) othersAreBack() bool {
	if a.set.Rival == nil {
		return true
	}
	certain, possible := a.set.Rival()
	return certain || !possible
}

func (a *fleet) checkAlone() error {
	if a.set.Rival == nil {
		return nil
	}
	if certain, _ := a.set.Rival(); certain {
		return state.Refused("no key moves while proxies with another topology.store or prefix use the same servers: give all the same store")
	}
	return nil
}

func (a *fleet) mayCopy() error {
	c := a.c
	first := slices.IndexFunc(c.servers, func(s server) bool { return s.state == up })
	if !c.isDurable() && first >= 0 && c.servesEarlierRelease(first) {
		return errEarlierRelease
	}
	return nil
}
