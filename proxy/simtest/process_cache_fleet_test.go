package simtest

import (
	"context"
	"testing"
	"time"

	"ringmain/internal/ioloop/sim"
	"ringmain/internal/state"
	"ringmain/internal/testkit/simredis"
	"ringmain/internal/topology/rerouting"
)

// This file has the scripts for the plans, permits and lists of a fleet's cache. The key has a value on the server a when they begin.

func TestProxyWithAnOutdatedPlanReadsNoOldValues(t *testing.T) {
	playCacheScripts(t, []cacheScript{
		{name: "it stops asking", fleet: true, catches: []cacheMutant{needsNoPermit}, play: func(s *cacheScene) {
			s.follower.control.Pause()
			s.rerouteWithoutFollower()
			s.try(s.follower, s.getKey)
		}},
		{name: "it hears only the server that is out", fleet: true, catches: []cacheMutant{needsNoMajority}, play: func(s *cacheScene) {
			s.refuse(func(q query) bool { return q.isFrom(s.follower) && q.readsNotice() && q.to != nodeA })
			s.rerouteWithoutFollower()
			s.try(s.follower, s.getKey)
		}},
		{name: "it sleeps before it reads the answers", fleet: true, catches: []cacheMutant{permitBeginsWithReply}, play: func(s *cacheScene) {
			asks := func(q query) bool { return q.isFrom(s.follower) && q.readsNotice() }
			s.awaitQuery("the follower asks", asks)
			asleep := s.w.Now()
			s.follower.control.Pause()
			s.rerouteWithoutFollower()
			s.refuse(asks)
			s.wakeFollower(s.follower.control, asleep)
			s.try(s.follower, s.getKey)
		}},
		{name: "it sleeps after a look at its permit", fleet: true, catches: []cacheMutant{checksPermitEarly}, play: func(s *cacheScene) {
			p := s.follower
			c := s.connect(p.address(1))
			s.require("the follower is connected to a", c.send(s.getKey()...).succeeds())
			asleep, hasPermit := s.w.Now(), false
			p.control.Pause()
			p.loops[1].Post(func() {
				hasPermit = !p.cores[1].Servers.Server(nodeA).Held()
				p.loops[1].Pause()
			})
			s.until("the loop sleeps within an iteration", func() bool { return hasPermit })
			s.rerouteWithoutFollower()
			c.send(s.getKey()...)
			s.run(100 * time.Millisecond)
			s.wakeFollower(p.loops[1], asleep)
			s.run(100 * time.Millisecond)
			p.control.Resume()
			c.succeeds()
		}},
		{name: "it only knows that a drain is announced", fleet: true, catches: []cacheMutant{ignoresAnnouncements}, play: func(s *cacheScene) {
			s.hidePlansFromFollower(func(p *state.Plan) bool { return p.Servers[nodeA].Rerouted })
			s.operate(func(ctx context.Context, to rerouting.Rerouter) error { return to.Drain(ctx, nodeA) })
			s.until("a is drained", func() bool { return s.main.statuses[nodeA].Rerouted })
			s.write(s.main)
			s.try(s.follower, s.getKey)
		}},
		{name: "it only knows that a move is announced", fleet: true, catches: []cacheMutant{usesMovingKeys}, play: func(s *cacheScene) {
			s.useKey(nodeD, nodeA)
			s.refuse(query.sweeps)
			s.hidePlansFromFollower(func(p *state.Plan) bool { return state.Find(p.List(), "d") >= 0 })
			s.operate(s.changeOf(state.AddServer, nodeD))
			s.until("d has keys", func() bool { return s.main.rerouter.Slot("d") >= 0 })
			s.write(s.main)
			s.try(s.follower, s.getKey)
		}},
	})
}

// rerouteWithoutFollower cuts main off from a, which keeps its notice and still answers the follower. It then writes the key in its
// refuge.
func (s *cacheScene) rerouteWithoutFollower() {
	s.addRule(func(q query) []byte {
		if q.to == nodeA && q.isFrom(s.main) {
			return q.reset()
		}
		return nil
	})
	s.until("a is rerouted", func() bool { return s.main.statuses[nodeA].Rerouted })
	s.write(s.main)
}

// wakeFollower lets a loop of the follower go on that has stood still since a time.
func (s *cacheScene) wakeFollower(loop *sim.Loop, since time.Duration) {
	if s.mistake.wakes != nil {
		s.mistake.wakes(s.w.Now() - since)
	}
	loop.Resume()
}

// hidePlansFromFollower makes servers refuse to show the follower certain plans.
func (s *cacheScene) hidePlansFromFollower(isHidden func(*state.Plan) bool) {
	s.refuse(func(q query) bool {
		if !q.readsNotice() || !q.isFrom(s.follower) {
			return false
		}
		_, plan := parseNotice(s.noticeOn(q.to))
		return plan != nil && isHidden(plan)
	})
}

func TestChangesInAFleetBringNoOldValuesBack(t *testing.T) {
	playCacheScripts(t, []cacheScript{
		{name: "a server restarts with a dump", fleet: true, catches: []cacheMutant{emptiesNothing}, play: restartInOutage},
		{name: "a server fails twice", fleet: true, catches: []cacheMutant{keepsRefuges}, play: failTwice},
		{name: "a key moves and back", fleet: true, catches: []cacheMutant{keepsLeftovers}, play: moveKeyAndBack},
		{name: "it is to move back before the sweep", fleet: true, catches: []cacheMutant{changesDespiteLeftovers}, play: func(s *cacheScene) {
			s.useKey(nodeD, nodeA)
			s.refuse(query.sweeps)
			s.resize(4)
			s.write(s.main)
			for range 2 {
				err := s.order(s.changeOf(state.RemoveServer, nodeD))
				s.settle()
				s.read(s.main)
				s.require("the change is refused", err != nil)
			}
		}},
		{name: "a rerouted key moves and back", fleet: true, catches: []cacheMutant{keepsRefugesOfOldList}, play: func(s *cacheScene) {
			s.takeAway(nodeA)
			s.useKey(nodeA, nodeD, nodeB)
			s.resize(4)
			s.write(s.main)
			s.resize(3)
			s.read(s.main)
		}},
		// The sweep after the next change must not continue the interrupted one, which has nothing left to search.
		{name: "a restart has interrupted an earlier sweep", fleet: true, play: func(s *cacheScene) {
			s.operate(s.changeOf(state.AddServer, nodeD))
			s.awaitQuery("a is swept", func(q query) bool { return q.to == nodeA && q.sweeps() })
			s.main.control.Pause()
			s.run(50 * time.Millisecond)
			s.restartServer(nodeA, simredis.Snapshot{})
			s.run(50 * time.Millisecond)
			s.require("the restart is noticed", !s.connect(s.main.address(1)).send(s.getKey()...).succeeds())
			s.main.control.Resume()
			s.takeAway(nodeA)
			s.bringBack(nodeA)
			s.useKey(nodeE, nodeA)
			s.resize(5)
			s.write(s.main)
			s.resize(4)
			s.read(s.main)
		}},
		{name: "an outdated replica replaces a server", fleet: true, catches: []cacheMutant{trustsAnyPromotion}, play: func(s *cacheScene) {
			change := state.ListChange{Action: state.MoveServer, Name: "a", Address: s.promoteEarly()}
			_ = s.order(func(ctx context.Context, to rerouting.Rerouter) error { return to.ChangeList(ctx, change) }) // it asks for adopt
			s.settle()
			s.readAroundAdoption()
		}},
		{name: "a replica with all writes replaces a server", fleet: true, play: func(s *cacheScene) {
			change := state.ListChange{Action: state.MoveServer, Name: "a", Address: s.handOver(func() { s.write(s.follower) })}
			s.require("the address changes", s.order(func(ctx context.Context, to rerouting.Rerouter) error { return to.ChangeList(ctx, change) }) == nil)
			s.readAfterHandover()
		}},
		{name: "the store gets an earlier plan", fleet: true, catches: []cacheMutant{forgetsEpochs}, play: func(s *cacheScene) {
			backup := s.store.texts["plan/main"]
			s.writeInOutage()
			s.follower.kill()
			s.store.texts["plan/main"] = backup
			s.unreachable[nodeA] = false
			s.replaceCoordinator()
			s.settle()
			s.readAfterReturn()
		}},
	})
}

// The earlier plan has the coordinator's own term, like a write whose reply was lost. But the store will never confirm the role again.
func TestServerReturnsAfterTheStoreWasRestoredUnderARunningCoordinator(t *testing.T) {
	playCacheScripts(t, []cacheScript{{name: "while the server is out", fleet: true, play: func(s *cacheScene) {
		text, revision := s.store.texts["plan/main"], s.store.revisions["plan/main"]
		s.writeInOutage()
		s.store.texts["plan/main"], s.store.revisions["plan/main"] = text, revision
		s.run(2 * time.Second)
		s.readAfterReturn()
	}}})
}

// replaceCoordinator restarts main, and waits until the new process coordinates.
func (s *cacheScene) replaceCoordinator() {
	s.main.kill()
	s.main.start()
	s.until("main coordinates", func() bool { return s.main.rerouter != nil && s.main.rerouter.View().Decides })
}
