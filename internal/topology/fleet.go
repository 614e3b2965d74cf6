package topology

import (
	"fmt"
	"slices"
	"time"

	"ringmain/internal/peers"
	"ringmain/internal/remote"
	"ringmain/internal/state"
	"ringmain/internal/topology/coordination"
)

// FleetSettings are the Settings that only a coordinator has.
type FleetSettings struct {
	// Coordinator is the Controller's World. The Controller continues its latest plan.
	Coordinator *coordination.Coordinator
	// Busy reports whether a server may be executing a slow command. Returns and the requests of operators then wait, because
	// they would fail, and could cost the command its reply. Busy may be nil.
	Busy func() bool
	// Silent reports whether most members do not reach the replica at an address. It may be nil.
	Silent func(address string) bool
	// LongSilent reports whether that replica belongs in replset.View.LongSilent. It may be nil.
	LongSilent func(address string) bool
	// File has the servers in the coordinator's configuration.
	File []state.Listed
	// RoutesJudged is set if this proxy has compared the plan with those of all other pools, and has served it since.
	RoutesJudged bool
	// Dissenter is nil unless the pool may take over from sidecars, see founding.go. It takes a reply to CLIENT LIST, and returns the host
	// of a proxy that places keys otherwise than File, or "". untold is set if a proxy does not show how it places them.
	Dissenter func(clientList string) (host string, untold bool)
}

// fleet is the agreement of several proxies, through plans and permits. Its World is a Coordinator, and its successor has the plan.
type fleet struct {
	c   *Controller
	set *FleetSettings
	// planned says how the previous Controller of these proxies has used the servers, and resumed is the rest of its plan. If planned is
	// nil, the start examines the servers to find out which data it can use.
	planned []state.Planned
	resumed state.Declaration
	// restarted is set once the plan has turned out to be outdated.
	restarted bool
	// unconfirmed is set if the plan was continued although no server had shown that it is current.
	unconfirmed bool
}

func newFleet(c *Controller, set *FleetSettings) *fleet {
	return &fleet{c: c, set: set, planned: set.Coordinator.Resume(), resumed: set.Coordinator.Resumed()}
}

// subscribeTime is how long the proxies get to subscribe on the new primary in a switchover. One that takes longer disconnects its
// subscribers. After a failure, they subscribe during the wait for the permits.
const subscribeTime = 400 * time.Millisecond

// terms allows few seals, because each can make commands wait for more than a permit.
func (*fleet) terms() terms {
	return terms{
		notices: true, stragglers: true, slowSteps: true,
		maxSeals: 4, sealPause: 3 * time.Second, shortestPause: 10 * poll, shortestWait: 15 * poll,
		subscribeTime: subscribeTime, copyTime: 1100 * time.Millisecond,
	}
}

// resume continues to use the servers as the previous Controller did.
func (a *fleet) resume() bool {
	if a.planned == nil || a.restarted {
		return false
	}
	c := a.c
	c.id = a.resumed.ID
	c.epoch = max(a.set.Coordinator.Term()<<20, a.resumed.Epoch+1) // higher than all of earlier coordinators
	for i, p := range a.planned {
		if c.nodeIn(i) != nil {
			c.servers[i].replication = p.Replication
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
	for i, p := range a.planned {
		s := &c.servers[i]
		s.state, s.condition, s.since, s.runID = up, state.Condition{Code: state.InUse}, now, p.RunID
		s.dirty, s.drained, s.leftovers, s.marker = p.Dirty, p.Drained, p.Leftovers, unknownMarker
		s.strays = p.Strays
		s.unsearched = p.Unsearched
		s.emptiedAt = p.EmptiedAt
		s.restartedAt = p.RestartedAt
		s.judged, s.stranger = p.Condition.StrangerID, p.Condition.StrangerID != ""
		s.foreign = p.Foreign && !s.stranger
		s.keepsData, s.newcomer = p.KeepsData, p.Condition.Newcomer
		s.hadKeys = p.Weight == 0 && p.Leftovers && a.resumed.Intent == nil
		switch {
		case p.Rerouted:
			s.state, s.condition = rerouted, p.Condition
		case p.Down != "":
			s.state, s.condition = unserved, p.Condition
		}
		if s.state != up {
			c.recorder.resume(s, &p, a.planned)
		}
		s.refugeUsed = s.state == up && !c.isDurable() // the previous Controller may have used the refuge
		if p.Name == "" {
			s.state = unserved
		} else if p.RunID != "" {
			c.known[c.member(i)] = true
		}
	}
	c.inherited, c.intent = a.resumed.Intent, a.resumed.Intent
	c.routes.resume(a.resumed, a.set.RoutesJudged)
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

func (a *fleet) hush(on bool) { a.set.Coordinator.Hush(on) }
func (a *fleet) awaitStart()  { a.set.Coordinator.Refresh() }

func (a *fleet) awaitPlan() {
	ctx := a.c.context()
	a.c.mon.Unlocked(func() { a.set.Coordinator.AwaitNotices(ctx) })
}

func (a *fleet) beginTakeOut(slot int) {
	reason, why := a.c.clause(slot), a.c.servers[slot].condition
	a.c.mon.Unlocked(func() { a.set.Coordinator.BeginTakeOut(slot, reason, why) })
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
func (a *fleet) lost() bool                     { return a.set.Coordinator.Lost() }

func (a *fleet) isOwnNotice(head state.NoticeHead) bool {
	return head.Fleet == a.set.Coordinator.Plan().Fleet
}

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
	var calls []remote.Call
	for _, i := range c.inUse() {
		calls = append(calls, remote.Call{Server: i, Database: c.set.Refuge, Args: []string{"GET", state.MarkerKey}})
	}
	c.callAll(calls)
	fails := func(k remote.Call) bool {
		_, err := k.Result()
		return err != nil
	}
	return slices.ContainsFunc(calls, fails) && a.set.Busy()
}

func (a *fleet) othersReach(address string) bool {
	return a.set.Silent != nil && !a.set.Silent(address)
}

func (a *fleet) mayDrainDurable() error {
	if n := a.c.count(); a.c.countInUse() <= coordination.Quorum(n, true) {
		return state.Refused(fmt.Sprintf("cannot be drained, because the proxies need a majority of the %d nodes: add one first", n))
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
	if s := &a.c.servers[slot]; s.hadKeys || s.keepsData {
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
func (a *fleet) closes(conn peers.Conn) bool {
	isFounding := a.c.startup.founds && !a.c.started
	return !conn.Subscribes && conn.Kind != peers.Badged && !(isFounding && conn.IsUnplanned())
}

func (a *fleet) othersAreBack() bool {
	certain, possible := a.set.Coordinator.Rival()
	return certain || !possible
}

func (a *fleet) checkAlone() error {
	if certain, _ := a.set.Coordinator.Rival(); certain {
		return state.Refused("no key moves while proxies with another topology.store or prefix use the same servers: give all the same store")
	}
	return nil
}
