package simtest

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"ringmain/internal/peers"
	"ringmain/internal/state"
	"ringmain/internal/topology/rerouting"
)

// This file has the scripts for format 6, which lets the cache of a fleet have rosters.

func TestCacheOfAFleetChangesItsFormatSafely(t *testing.T) { playCacheScripts(t, formatScripts()) }

func formatScripts() []cacheScript {
	return []cacheScript{
		{name: "a new fleet", fleet: true, play: func(s *cacheScene) {
			s.require("the coordinator relies on rosters", s.storedPlan().TrustsRosters())
		}},
		{name: "a new durable fleet", fleet: true, durable: true, play: func(s *cacheScene) {
			s.require("the pool has no rosters", s.storedPlan().Format == 1)
			s.require("format 6 is refused", s.order(formatOrder(state.RosterFormat, true)) != nil)
		}},
		{name: "an earlier proxy before the start", fleet: true, begin: func(s *cacheScene) {
			s.connectProxyOf070()
			s.atEachPlan(func(p *state.Plan) string { return when(p.HasRosters(), "an earlier proxy cannot follow") })
		}, play: func(s *cacheScene) {
			err := s.order(formatOrder(state.RosterFormat, false))
			s.require("the refusal names the proxy", err != nil && strings.Contains(err.Error(), clientHost))
			s.store.stored = nil
			s.require("force overrides it", s.order(formatOrder(state.RosterFormat, true)) == nil && s.storedPlan().TrustsRosters())
		}},
		{name: "an earlier proxy during the start", fleet: true, begin: func(s *cacheScene) {
			s.until("the first view is announced", func() bool { return s.storedPlan().Change != nil })
			s.connectProxyOf070()
		}, play: func(s *cacheScene) { s.require("it can follow", s.storedPlan().Format == 1) }},
		{name: "a proxy misses the raise", fleet: true, play: func(s *cacheScene) {
			s.lowerFormatForFollower()
			s.require("the format is raised", s.order(formatOrder(state.RosterFormat, false)) == nil && s.storedPlan().TrustsRosters())
		}},
		{name: "the coordinator dies in the raise", fleet: true, play: func(s *cacheScene) {
			s.interruptRaise()
			s.replaceCoordinator()
			s.until("the next one completes it", func() bool { return s.storedPlan().TrustsRosters() })
		}},
		{name: "the store is lost in the raise", fleet: true, play: func(s *cacheScene) {
			s.interruptRaise()
			s.until("the servers have the plan", func() bool { return strings.Contains(s.noticeOn(nodeB), string(state.RostersBegin)) })
			s.loseStore()
			s.require("the next fleet completes it", s.storedPlan().TrustsRosters())
		}},
		{name: "the store is lost in format 6", fleet: true, play: func(s *cacheScene) {
			s.atEachPlan(func(p *state.Plan) string {
				return when(!p.HasRosters(), "an earlier proxy could follow") + when(p.TrustsRosters() && !p.UsesServers(), "the permits are not outlasted")
			})
			s.loseStore()
			s.require("the format stays", s.storedPlan().TrustsRosters())
		}},
		{name: "the store and the notices are lost in format 1", fleet: true, play: func(s *cacheScene) {
			s.lowerFormat()
			s.follower.kill()
			s.main.kill()
			for _, host := range s.servers {
				host.Remove(refuge, state.NoticeKey)
			}
			s.loseStore()
			s.require("the format stays", s.storedPlan().Format == 1)
		}},
		{name: "going back with a drained server", fleet: true, databases: twoDatabases, play: func(s *cacheScene) {
			s.require("a is drained", s.order(func(ctx context.Context, to rerouting.Rerouter) error { return to.Drain(ctx, nodeA) }) == nil)
			s.write(s.main)
			s.expectNoRostersInEarlierFormats()
			s.lowerFormat()
			s.require("the further database keeps its format", s.storedPlan().Format == state.DatabasesFormat)
			s.read(s.follower)
		}},
		{name: "the coordinator dies on the way back", fleet: true, play: func(s *cacheScene) {
			s.expectNoRostersInEarlierFormats()
			end := s.refuse(func(q query) bool { return q.to == nodeB && q.is("UNLINK", state.RosterKey) })
			s.require("the operator hears of the failure", s.order(formatOrder(state.DatabasesFormat, false)) != nil)
			s.require("nothing relies on rosters", s.storedPlan().Rosters == state.RostersEnd)
			s.main.kill()
			end()
			s.replaceCoordinator()
			s.until("the next one completes it", func() bool { return s.storedPlan().Format == 1 })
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
			s.lowerFormat()
			s.giveRoster(nodeB)
			s.run(time.Second)
			s.require("a late one is deleted", s.main.rerouter.Trouble().Text == "" && !s.hasRoster(nodeB))
			s.servers[nodeB].Set(refuge, "foreign", "1")
			s.until("a foreign key ends rerouting", func() bool { return s.main.rerouter.Trouble().Text != "" })
		}},
	}
}

// formatOrder returns an operator's request for a format.
func formatOrder(format int, force bool) func(context.Context, rerouting.Rerouter) error {
	return func(ctx context.Context, to rerouting.Rerouter) error {
		return to.ChangeList(ctx, state.ListChange{Action: state.SetFormat, Format: format, Stopped: force})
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

// connectProxyOf070 opens a connection with the name that 0.7.0 uses to read the plan.
func (s *cacheScene) connectProxyOf070() {
	s.directly(nodeB, 0, "CLIENT", "SETNAME", peers.DatabasesPlansName)
}

func (s *cacheScene) lowerFormat() {
	s.require("the format is lowered", s.order(formatOrder(state.DatabasesFormat, false)) == nil && !s.storedPlan().HasRosters())
	s.settle()
}

// lowerFormatForFollower lets the follower behave like a proxy of 0.7.0 from then on: it reads no plan with rosters, and keeps its permit.
func (s *cacheScene) lowerFormatForFollower() {
	s.lowerFormat()
	s.read(s.follower)
	s.hidePlansFromFollower((*state.Plan).HasRosters)
	s.atEachPlan(func(p *state.Plan) string {
		return when(p.TrustsRosters() && s.follower.pool().Options[nodeA].Permit.Valid(), "a proxy that enters no roster has a permit")
	})
}

// interruptRaise returns when the first plan in format 6 has been stored.
func (s *cacheScene) interruptRaise() {
	s.lowerFormatForFollower()
	s.main.pace.Go(func() { _ = formatOrder(state.RosterFormat, false)(context.Background(), s.main.rerouter) })
	s.until("the raise begins", func() bool { return s.storedPlan().HasRosters() })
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

// expectNoRostersInEarlierFormats gives all servers a roster, and fails the script if one has it when 0.7.0 can serve the pool again.
func (s *cacheScene) expectNoRostersInEarlierFormats() {
	all := []int{nodeA, nodeB, nodeC}
	for _, server := range all {
		s.giveRoster(server)
	}
	s.atEachPlan(func(p *state.Plan) string {
		return when(!p.HasRosters() && slices.ContainsFunc(all, s.hasRoster), "a server still has a roster")
	})
}
