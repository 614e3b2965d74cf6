package simtest

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"ringmain/internal/fleet"
	"ringmain/internal/state"
	"ringmain/internal/testkit/simredis"
	"ringmain/internal/topology/rerouting"
)

// This file has the scripts for permits that are given back. Those for safety leave the follower a permit, and try to end a change early.

func TestPermitsThatAreGivenBackBringNoOldValues(t *testing.T) {
	playCacheScripts(t, safeRosterScripts())
}

func TestChangesOfACacheOnlyWaitForPermitsThatAreMissing(t *testing.T) {
	playCacheScripts(t, quickRosterScripts())
}

func safeRosterScripts() []cacheScript {
	ignoresEntries := changedScript("entries are ignored", state.ReadRoster, "tonumber(given) < least", "false")
	return rosterScripts([]cacheScript{
		{name: "a holder is frozen", catches: []cacheMutant{ignoresEntries}, play: (*cacheScene).drainBehindFollower},
		{name: "the rosters are evicted", play: func(s *cacheScene) {
			s.awaitPermit()
			s.follower.control.Pause()
			s.evictRosters(nodeA, nodeB, nodeC)
			s.until("they are back", func() bool { return s.hasRoster(nodeA) && s.hasRoster(nodeB) && s.hasRoster(nodeC) })
			s.drainBehindFollower()
		}},
		{name: "a holder can neither enter nor delete", play: func(s *cacheScene) {
			s.refuse(func(q query) bool { return q.isFrom(s.follower) && (q.entersRoster() || q.is("UNLINK")) })
			s.evictRosters(nodeA, nodeB, nodeC)
			s.ageRosters()
			s.drainBehindFollower()
		}},
		{name: "a live holder is removed", play: func(s *cacheScene) {
			s.addRule(answerWith("$0\r\n\r\n", func(q query) bool { return q.is("CLIENT", "LIST", "ID") }))
			s.awaitQuery("it is removed", func(q query) bool { return q.is("EVAL", state.PruneRoster) })
			s.drainBehindFollower()
		}},
		{name: "a holder is unknown to one server", play: func(s *cacheScene) {
			s.hideFollowerFrom(nodeC)
			s.drainBehindFollower()
		}},
		{name: "a holder relies on a server that was emptied since", play: func(s *cacheScene) {
			s.emptyBehindFollower()
			s.awaitStatus(nodeA, "in use", func(status state.Status) bool { return status.InUse })
			s.drainBehindFollowerOn(nodeB)
		}},
		{name: "such a holder freezes as it gives its permit back", play: func(s *cacheScene) {
			s.emptyBehindFollower()
			s.until("it follows the return", func() bool { return s.follower.rerouter.(*fleet.Fleet).Plan().Held() == nodeA })
			s.follower.control.Pause()
			s.until("a is back", func() bool { return s.main.statuses[nodeA].InUse })
			s.drainBehindFollowerOn(nodeB)
		}},
		{name: "a holder stops while it has clients", play: func(s *cacheScene) {
			s.awaitPermit()
			s.follower.stopPools()
			s.until("it has left", func() bool { return s.holdersOn(nodeB) == 1 })
			s.drainBehindFollower()
		}},
	})
}

func quickRosterScripts() []cacheScript {
	return rosterScripts([]cacheScript{
		{name: "a failure, a return and a drain", play: func(s *cacheScene) {
			s.expectShortWaits(func() {
				s.writeInOutage()
				s.bringBack(nodeA)
				s.read(s.follower)
				s.drain(nodeA)
			})
		}},
		{name: "a server joins and leaves", play: func(s *cacheScene) {
			s.expectShortWaits(func() {
				s.resize(4)
				s.ageRosters()
				s.resize(3)
			})
		}},
		{name: "a rolling restart", play: func(s *cacheScene) {
			s.expectShortWaits(func() {
				for _, server := range []int{nodeA, nodeB, nodeC} {
					s.takeAway(server)
					s.run(time.Second)
					s.restartServer(server, s.servers[server].Snapshot())
					s.unreachable[server] = false
					s.awaitStatus(server, "in use", func(status state.Status) bool { return status.InUse })
				}
			})
		}},
		{name: "a holder is killed before a failure", play: func(s *cacheScene) {
			s.follower.kill()
			longest := s.longestWait(func() { s.takeAway(nodeA) })
			s.require("the change waits for its permit, and no longer", longest > 1100*time.Millisecond && longest < 1200*time.Millisecond)
			s.expectShortWaits(func() { s.bringBack(nodeA) })
		}},
		{name: "a killed holder is removed during the wait", play: func(s *cacheScene) {
			s.follower.kill()
			s.unreachable[nodeA] = true
			plans := s.main.rerouter.(*fleet.Fleet)
			s.until("the failure is announced", func() bool { return plans.Plan().Change != nil })
			s.require("it is still listed", s.holdersOn(nodeB) == 2)
			s.run(600 * time.Millisecond)
			s.require("it is removed before its permit ends", s.holdersOn(nodeB) == 1 && !s.main.statuses[nodeA].Rerouted)
		}},
		{name: "a holder is frozen during a failure", play: func(s *cacheScene) {
			s.follower.control.Pause()
			s.unreachable[nodeA] = true
			s.until("a is rerouted", func() bool { return s.main.statuses[nodeA].Rerouted })
			s.run(100 * time.Millisecond)
			s.require("it is removed", s.holdersOn(nodeB) == 1)
			s.follower.control.Resume()
			s.read(s.follower)
			s.require("it has entered again", s.holdersOn(nodeB) == 2)
		}},
		{name: "a holder is killed in calm times", play: func(s *cacheScene) {
			s.relaunch(s.follower)
			s.require("it has two entries", s.holdersOn(nodeB) == 3)
			s.run(8 * time.Second)
			s.require("one is left", s.holdersOn(nodeA) == 2 && s.holdersOn(nodeB) == 2 && s.holdersOn(nodeC) == 2)
			s.expectShortWaits(func() { s.takeAway(nodeA) })
		}},
		{name: "a rolling deployment", play: func(s *cacheScene) {
			s.follower.stopPools()
			s.run(50 * time.Millisecond)
			s.relaunch(s.follower)
			s.expectShortWaits(func() { s.takeAway(nodeA) })
		}},
		{name: "the coordinator is replaced", play: func(s *cacheScene) {
			s.replaceCoordinator()
			s.run(9 * time.Second)
			s.expectShortWaits(func() { s.takeAway(nodeA) })
		}},
		{name: "the servers are full", play: func(s *cacheScene) {
			for _, host := range s.servers {
				host.OutOfMemory, host.Interpret = true, simredis.NewLua().Effect
				host.DefineScript(state.PutNotice, host.Interpret(state.PutNotice))
			}
			s.evictRosters(nodeA, nodeB, nodeC)
			s.ageRosters()
			s.read(s.follower)
			s.require("both proxies have entered", s.holdersOn(nodeB) == 2)
			s.expectShortWaits(func() { s.takeAway(nodeA) })
		}},
		{name: "a holder may not enter", play: func(s *cacheScene) {
			s.refuse(func(q query) bool { return q.isFrom(s.follower) && q.entersRoster() })
			s.evictRosters(nodeA, nodeB, nodeC)
			attempts := s.countQueries(func(q query) bool { return q.to == nodeB && q.is("EVAL", state.BeginRoster) })
			s.require("it keeps its permit", !s.w.RunUntil(func() bool { return !s.follower.pool().Options[nodeA].Permit.Valid() }, 20*time.Second))
			s.require("new rosters become rare", *attempts < 10)
		}},
		{name: "a holder may write nothing", play: func(s *cacheScene) {
			end := s.refuse(func(q query) bool { return q.isFrom(s.follower) && (q.entersRoster() || q.is("UNLINK")) })
			s.evictRosters(nodeA, nodeB, nodeC)
			s.until("it names the cause", func() bool { return strings.Contains(s.follower.rerouter.Trouble().Text, "ERR not now") })
			end()
			s.until("it serves again", s.follower.healthy)
		}},
		{name: "an idle fleet", play: func(s *cacheScene) {
			var latest query
			isInOrder := true
			reads := s.countQueries(func(q query) bool {
				if !q.isFrom(s.follower) || q.to != nodeB || !q.isFromRerouter() || q.is("PING") {
					return false
				}
				if q.readsNotice() && latest.inbound != nil {
					isInOrder = isInOrder && latest.is("HGET", state.RosterKey)
				}
				latest = q
				return true
			})
			writes := s.servers[nodeB].Executed("hset")
			s.run(20 * time.Second)
			s.require("no roster is written", s.servers[nodeB].Executed("hset") == writes)
			s.require("each round reads the roster, and then the notice", isInOrder && *reads >= 2*79 && *reads <= 2*81)
		}},
		{name: "a command is pending in a refuge", play: func(s *cacheScene) {
			s.writeInOutage()
			c := s.connect(s.follower.address(1))
			c.transmit(nil, "INCR", s.key+"count")
			release := s.delayNext(func(q query) bool { return q.is("INCR") })
			s.unreachable[nodeA] = false
			s.until("the return is announced", func() bool { return s.storedPlan().Change != nil })
			s.run(700 * time.Millisecond)
			release()
			s.require("it gets its reply", c.succeeds())
		}},
		{name: "a subscription on a new server is late", play: func(s *cacheScene) {
			c := s.connect(s.follower.address(1))
			s.require("a client subscribes", c.send("SUBSCRIBE", "channel").succeeds())
			s.delayed = &commandDelay{hits: func(q query) bool { return q.to == nodeD && q.is("SUBSCRIBE") }}
			s.operate(s.changeOf(state.AddServer, nodeD))
			s.until("the switch is announced", func() bool { return s.storedPlan().Moved > 0 })
			s.run(700 * time.Millisecond)
			s.endDelay()
			s.until("d has keys", func() bool { return s.follower.rerouter.Slot("d") >= 0 })
			s.settle()
			s.require("a message is published", s.connect(s.main.address(0)).send("PUBLISH", "channel", "news").succeeds())
			s.require("the subscriber gets it", isTheMessage(c.receive()))
		}},
		{name: "the last copy of a move is slow", play: func(s *cacheScene) {
			forgetting := s.settings()
			s.settings = func() string { return strings.Replace(forgetting, "forget", "keep", 1) }
			s.main.file = s.file(s.servers[:3])
			s.main.reload()
			s.settle()
			s.useKey(nodeD, nodeA)
			s.operate(s.changeOf(state.AddServer, nodeD))
			for range 2 {
				s.until("a switch is announced", func() bool { p := s.storedPlan(); return p.Moved == p.Epoch })
				s.delayed = &commandDelay{hits: func(q query) bool { return q.is("RESTORE") }}
				s.directly(nodeA, 0, "SET", s.key+"late", "value")
				s.run(800 * time.Millisecond)
				s.endDelay()
				s.until("it has ended", func() bool { return s.storedPlan().Change == nil })
			}
			s.require("the second switch has had time for it", s.storedPlan().Servers[nodeD].Weight > 0)
		}},
		{name: "a drained server may have sent a last message", play: func(s *cacheScene) {
			var given time.Duration
			s.countQueries(func(q query) bool {
				if q.entersRoster() {
					given = s.w.Now()
				}
				return false
			})
			s.drain(nodeA)
			s.require("it has the margin", s.w.Now()-given > 90*time.Millisecond)
		}},
	})
}

// rosterScripts gives scripts a fleet whose rosters are old enough to count.
func rosterScripts(scripts []cacheScript) []cacheScript {
	for i := range scripts {
		play := scripts[i].play
		scripts[i].fleet, scripts[i].play = true, func(s *cacheScene) {
			s.ageRosters()
			s.read(s.follower)
			play(s)
		}
	}
	return scripts
}

// changedScript returns a mutant whose servers run a script with a mistake.
func changedScript(name, body, sound, wrong string) cacheMutant {
	return cacheMutant{name, func(s *cacheScene) {
		for _, host := range s.servers {
			host.DefineScript(body, simredis.NewLua().Effect(strings.Replace(body, sound, wrong, 1)))
		}
	}}
}

func (q query) entersRoster() bool { return q.is("EVAL", state.EnterRoster) }

func (s *cacheScene) ageRosters() { s.run(2 * time.Second) }

func (s *cacheScene) evictRosters(servers ...int) {
	for _, server := range servers {
		s.servers[server].Remove(refuge, state.RosterKey)
	}
}

// holdersOn returns the number of entries in a server's roster, or -1.
func (s *cacheScene) holdersOn(server int) int64 {
	defer s.in(s.database)
	c := s.in(refuge).connect(s.servers[server].Address())
	c.transmit(nil, "HLEN", state.RosterKey)
	fields, _ := c.receive().(int64)
	return fields - 1
}

// endDelay lets the commands go on that cacheScene.delayed has kept.
func (s *cacheScene) endDelay() {
	conns := s.delayed.conns
	s.delayed = nil
	for _, c := range conns {
		c.delay = nil
		c.proceed()
	}
}

// countQueries counts certain commands from now on.
func (s *cacheScene) countQueries(hits func(query) bool) *int {
	n := 0
	s.addRule(func(q query) []byte {
		if hits(q) {
			n++
		}
		return nil
	})
	return &n
}

// hideFollowerFrom leaves a server with an old roster that lacks the follower.
func (s *cacheScene) hideFollowerFrom(server int) {
	s.refuse(func(q query) bool { return q.isFrom(s.follower) && q.to == server })
	s.evictRosters(server)
	s.ageRosters()
}

// emptyBehindFollower begins a return of a. The follower's permit then rests on b, and on an answer of a that no roster knows of.
func (s *cacheScene) emptyBehindFollower() {
	s.useKey(nodeB, nodeC)
	s.hideFollowerFrom(nodeC)
	s.takeAway(nodeA)
	s.restartServer(nodeA, simredis.Snapshot{})
	end := s.refuse(func(q query) bool { return q.is("FLUSHALL") })
	s.unreachable[nodeA] = false
	s.until("the follower has a permit again", func() bool { return s.follower.pool().Options[nodeB].Permit.Valid() })
	s.run(time.Second)
	end()
	s.awaitQuery("a is emptied", func(q query) bool { return q.is("FLUSHALL") })
	s.refuse(func(q query) bool { return q.isFrom(s.follower) && q.to == nodeA })
}

// awaitPermit returns when the follower has just got a permit.
func (s *cacheScene) awaitPermit() {
	s.until("the follower has a new permit", func() bool { return s.follower.pool().Options[nodeA].Permit.Left() > 950*time.Millisecond })
}

func (s *cacheScene) drain(server int) {
	s.operate(func(ctx context.Context, to rerouting.Rerouter) error { return to.Drain(ctx, server) })
	s.until("the server is drained", func() bool { return s.main.statuses[server].Rerouted })
}

// drainBehindFollower moves and writes the key while the follower hears of no plan. Its event loops then try to read it.
func (s *cacheScene) drainBehindFollower() { s.drainBehindFollowerOn(nodeA) }

func (s *cacheScene) drainBehindFollowerOn(server int) {
	s.follower.control.Pause()
	s.drain(server)
	s.write(s.main)
	s.try(s.follower, s.getKey)
}

// longestWait returns the longest time from an announcement to the end of its change, during some steps.
func (s *cacheScene) longestWait(steps func()) (longest time.Duration) {
	var announced time.Duration
	s.atEachPlan(func(p *state.Plan) string {
		switch {
		case p.Change != nil && announced == 0:
			announced = s.w.Now()
		case p.Change == nil && announced != 0:
			longest, announced = max(longest, s.w.Now()-announced), 0
		}
		return ""
	})
	steps()
	s.require("a change has ended", longest > 0)
	return longest
}

// expectShortWaits demands that no change takes much longer than the proxies need to hear of it.
func (s *cacheScene) expectShortWaits(steps func()) {
	longest := s.longestWait(steps)
	s.require(fmt.Sprintf("no change waits for %v", longest), longest < 450*time.Millisecond)
}
