package simtest

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"ringmain/internal/state"
)

func TestCacheOfAFleetBeginsItsRostersSafely(t *testing.T) { playCacheScripts(t, rosterPhaseScripts()) }

func rosterPhaseScripts() []cacheScript {
	return []cacheScript{
		{name: "a new fleet", fleet: true, play: func(s *cacheScene) {
			s.require("the coordinator relies on rosters", s.storedPlan().TrustsRosters())
		}},
		{name: "a new durable fleet", fleet: true, durable: true, play: func(s *cacheScene) {
			s.require("the pool has no rosters", !s.storedPlan().HasRosters())
		}},
		{name: "a stored plan has no rosters", fleet: true, play: func(s *cacheScene) {
			s.beginFromStored(state.NoRosters)
			s.until("the coordinator relies on them", func() bool { return s.storedPlan().TrustsRosters() })
		}},
		{name: "a stored plan ends its rosters", fleet: true, play: func(s *cacheScene) {
			s.beginFromStored("end")
			s.until("the coordinator relies on them", func() bool { return s.storedPlan().TrustsRosters() })
		}},
		{name: "the coordinator dies as they begin", fleet: true, play: func(s *cacheScene) {
			s.beginFromStored(state.NoRosters)
			s.replaceCoordinator()
			s.until("the next one completes it", func() bool { return s.storedPlan().TrustsRosters() })
		}},
		{name: "the store is lost as they begin", fleet: true, play: func(s *cacheScene) {
			s.beginFromStored(state.NoRosters)
			s.until("the servers have the plan", func() bool { return strings.Contains(s.noticeOn(nodeB), string(state.RostersBegin)) })
			s.loseStore()
			s.require("the next fleet completes it", s.storedPlan().TrustsRosters())
		}},
		{name: "the store is lost later", fleet: true, play: func(s *cacheScene) {
			s.atEachPlan(func(p *state.Plan) string {
				return when(!p.HasRosters(), "the rosters end") + when(p.TrustsRosters() && !p.UsesServers(), "the permits are not outlasted")
			})
			s.loseStore()
			s.require("the rosters stay", s.storedPlan().TrustsRosters())
		}},
		{name: "a server leaves", fleet: true, servers: 4, play: func(s *cacheScene) {
			s.giveRoster(nodeD)
			s.resize(3)
			s.until("d has left", func() bool { return state.Find(s.storedPlan().List(), "d") < 0 })
			s.settle()
			s.require("it has no roster", !s.hasRoster(nodeD))
		}},
		{name: "a server has only a roster", fleet: true, play: func(s *cacheScene) {
			s.giveRoster(nodeD)
			s.resize(4)
		}},
		{name: "a roster goes while the keys are counted", fleet: true, play: func(s *cacheScene) { s.joinAsRosterGoes(false) }},
		{name: "a roster goes and comes while the keys are counted", fleet: true, play: func(s *cacheScene) { s.joinAsRosterGoes(true) }},
		{name: "a roster in an unused refuge", fleet: true, play: func(s *cacheScene) {
			s.giveRoster(nodeB)
			s.run(time.Second)
			s.require("it is no foreign key", s.main.rerouter.Trouble().Text == "")
			s.servers[nodeB].Set(refuge, "foreign", "1")
			s.until("a foreign key ends rerouting", func() bool { return s.main.rerouter.Trouble().Text != "" })
		}},
	}
}

// storedPlan returns the plan in the store, or an empty one.
func (s *cacheScene) storedPlan() *state.Plan {
	p, err := state.DecodePlan(s.store.texts["plan/main"])
	if err != nil {
		return &state.Plan{}
	}
	return p
}

func when(isSo bool, fault string) string {
	if isSo {
		return fault
	}
	return ""
}

// atEachPlan fails the script if judge returns a fault for a plan at the moment when it is stored.
func (s *cacheScene) atEachPlan(judge func(*state.Plan) (fault string)) {
	s.store.stored = func(_ *process, text string) {
		if p, err := state.DecodePlan(text); err == nil && s.fault == nil {
			if fault := judge(p); fault != "" {
				s.fault = fmt.Errorf("%s: %s", fault, text)
			}
		}
	}
}

// beginFromStored restarts main on a stored plan in another phase, and returns when main has stored its first one. The follower has a
// permit from the former plan, and reads no later one.
func (s *cacheScene) beginFromStored(phase state.RosterPhase) {
	s.main.kill()
	s.settle()
	stored := s.storedPlan()
	stored.Rosters = phase
	stored.Epoch++
	s.store.texts["plan/main"] = stored.Encode()
	s.store.revisions["plan/main"]++
	for _, server := range []int{nodeA, nodeB, nodeC} {
		head, _ := state.HeadOf(s.noticeOn(server))
		s.servers[server].Set(refuge, state.NoticeKey, fmt.Sprint(head.RunID, " ", head.Fleet, " ", stored.Epoch, " ", stored.Encode()))
		s.servers[server].Remove(refuge, state.RosterKey)
	}
	s.run(2 * time.Second)
	s.read(s.follower)
	s.hidePlansFromFollower(func(p *state.Plan) bool { return p.Epoch > stored.Epoch })
	s.atEachPlan(func(p *state.Plan) string {
		return when(p.TrustsRosters() && s.follower.pool().Options[nodeA].Permit.Valid(), "a proxy without an entry has a permit")
	})
	s.main.start()
	s.until("the rosters begin", func() bool { return s.storedPlan().Rosters == state.RostersBegin })
}

// loseStore restarts main with an empty store, and waits for the first view of the next fleet.
func (s *cacheScene) loseStore() {
	s.main.kill()
	clear(s.store.texts)
	s.replaceCoordinator()
	s.until("the next fleet serves", func() bool { return s.storedPlan().UsesServers() })
	s.settle()
}

// giveRoster makes sure that a server has the key.
func (s *cacheScene) giveRoster(server int) {
	s.directly(server, refuge, "HSET", state.RosterKey, "gone", "former 1 1")
}

// joinAsRosterGoes adds a server that loses its only key, a roster, just after it has shown the number of its keys.
func (s *cacheScene) joinAsRosterGoes(comesBack bool) {
	s.giveRoster(nodeD)
	host, step := s.servers[nodeD], 0
	s.addRule(func(q query) []byte {
		switch {
		case q.to != nodeD || !q.isFromRerouter():
		case step == 0 && q.is("EXISTS", state.RosterKey):
			host.Remove(refuge, state.RosterKey)
			step++
		case step == 1 && q.is("DBSIZE") && comesBack:
			host.Set(refuge, state.RosterKey, "stands for a roster")
			step++
		}
		return nil
	})
	s.resize(4)
	s.require("the roster has gone in time", step > 0)
}

func (s *cacheScene) hasRoster(server int) bool {
	return s.servers[server].Has(refuge, state.RosterKey)
}
