package simtest

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"ringmain/internal/peers"
	"ringmain/internal/state"
	"ringmain/internal/testkit/simredis"
)

// The scripts in this file are about the values that a returning server gets from the refuges.

func (q query) restores() bool   { return q.is("RESTORE") }
func (q query) beginsCopy() bool { return q.is("TIME") && q.isFromRerouter() }

// keepCold makes all values seem too large to come home, so that none covers an old one up.
func (s *cacheScene) keepCold() {
	s.addRule(answerWith(":1000000\r\n", func(q query) bool { return q.is("MEMORY", "USAGE") && !strings.HasSuffix(q.name(), peers.CopierSuffix) }))
}

// put sends a write that the history does not follow.
func (s *cacheScene) put(args ...string) {
	c := s.connect(s.main.address(1))
	c.transmit(nil, args...)
	s.require(args[1]+" is stored", c.succeeds())
}

// restartEmpty is writeInOutage for a server that loses its data.
func (s *cacheScene) restartEmpty() {
	s.takeAway(nodeA)
	s.restartServer(nodeA, simredis.Snapshot{})
	s.write(s.main)
}

// returnUntil lets the return of a proceed until a server has answered a command.
func (s *cacheScene) returnUntil(hits func(query) bool) {
	s.unreachable[nodeA] = false
	s.awaitQuery("the return gets so far", hits)
}

func valuesComeHome(outage func(*cacheScene)) func(*cacheScene) {
	return func(s *cacheScene) {
		outage(s)
		other := keyWithChoices(nodeA, nodeC)
		for s.database = 1; s.database >= 0; s.database-- {
			s.put("SET", other, fmt.Sprint("in ", s.database))
		}
		s.database = 0
		s.put("SET", s.key+"large", strings.Repeat("x", 20_000))
		s.readAfterReturn()
		home := s.servers[nodeA]
		for database := range 2 {
			value, _ := home.Get(database, other)
			s.require(fmt.Sprintf("database %d has its value, not %q", database, value), value == fmt.Sprint("in ", database))
		}
		s.require("only the small keys are home", home.Has(0, s.key) && !home.Has(0, s.key+"large"))
	}
}

// outlivesItsTTL has a home whose clock is behind, and a refuge that is slow to answer.
func outlivesItsTTL(s *cacheScene) {
	s.servers[nodeA].StepClock(-time.Minute)
	s.takeAway(nodeA)
	s.require("the key is written", s.try(s.main, func() []string { return append(s.setKey(), "PX", "5000") }))
	expired := s.w.Now() + 5*time.Second
	s.returnUntil(func(q query) bool { return q.is("MEMORY") })
	s.delayWithin(60*time.Millisecond, func(q query) bool { return q.is("DUMP") })()
	s.bringBack(nodeA)
	s.require("the key is home", s.servers[nodeA].Has(0, s.key))
	s.run(expired + 2*time.Millisecond - s.w.Now())
	s.require("the key has expired", !s.servers[nodeA].Has(0, s.key))
}

// restoreIsLate keeps a RESTORE in the network until a client has written the key again. For a while, the coordinator cannot close
// that connection.
func restoreIsLate(s *cacheScene) {
	s.writeInOutage()
	s.returnUntil(query.beginsCopy)
	release := s.delayNext(query.restores)
	reconnect := s.addRule(func(q query) []byte {
		if q.to == nodeA && q.isFrom(s.main) && q.isFromRerouter() && !q.restores() {
			return q.reset()
		}
		return nil
	})
	if !s.w.RunUntil(func() bool { return s.follower.statuses[nodeA].InUse }, 3*time.Second) {
		reconnect()
		s.bringBack(nodeA)
	}
	s.write(s.follower)
	release()
	s.read(s.follower)
}

// writeFollowsTheCopy keeps a write to the refuge in the network until the key has been copied, or the return is over.
func writeFollowsTheCopy(s *cacheScene) {
	c := s.connect(s.follower.address(1)).send(s.setKey()...)
	release := s.delayNext(func(q query) bool { return q.isFrom(s.follower) && q.is("SET", s.key) })
	s.returnUntil(func(q query) bool { return q.restores() || q.is("CLIENT", "LIST") && s.main.statuses[nodeA].InUse })
	s.main.control.Pause()
	release()
	c.succeeds()
	s.main.control.Resume()
	s.readAfterReturn()
}

func refugeRestartsDuringTheCopy(s *cacheScene) {
	s.writeInOutage()
	dump := s.servers[nodeB].Snapshot()
	s.write(s.main)
	s.returnUntil(func(q query) bool { return q.to == nodeA && q.writesMarker() })
	s.restartServer(nodeB, dump)
	s.bringBack(nodeB)
	s.readAfterReturn()
}

func refugeStaysDirty(s *cacheScene) {
	s.writeInOutage()
	end := s.refuse(func(q query) bool { return q.to == nodeB && q.flushesDirtyRefuge() })
	s.writeAtHomeAndFailAgain()
	s.restartServer(nodeA, simredis.Snapshot{})
	s.readAfterReturn()
	end()
}

// refugeFallsSilent must not hold the return up.
func refugeFallsSilent(s *cacheScene) {
	s.writeInOutage()
	s.returnUntil(query.beginsCopy)
	began := s.w.Now()
	release := s.delayNext(func(q query) bool { return q.is("DUMP") })
	s.awaitStatus(nodeA, "in use", func(status state.Status) bool { return status.InUse })
	s.require(fmt.Sprint("the copy is given up in time, not after ", s.w.Now()-began), s.w.Now()-began < 450*time.Millisecond)
	release()
	s.readAfterReturn()
}

func homeIsFull(s *cacheScene) {
	s.writeInOutage()
	s.servers[nodeA].Full = func() bool { return true }
	s.readAfterReturn()
	s.require("the key is forgotten", !s.servers[nodeA].Has(0, s.key))
}

func warmScripts() (scripts []cacheScript) {
	for name, fleet := range map[string]bool{"sole, ": false, "fleet, ": true} {
		scripts = append(scripts,
			cacheScript{name: name + "a hang", fleet: fleet, databases: twoDatabases, play: valuesComeHome((*cacheScene).writeInOutage)},
			cacheScript{name: name + "a restart", fleet: fleet, databases: twoDatabases, play: valuesComeHome((*cacheScene).restartEmpty)},
			cacheScript{name: name + "a TTL", fleet: fleet, play: outlivesItsTTL},
			cacheScript{name: name + "a restarted refuge", fleet: fleet, play: refugeRestartsDuringTheCopy},
			cacheScript{name: name + "a dirty refuge", fleet: fleet, play: refugeStaysDirty},
			cacheScript{name: name + "a silent refuge", fleet: fleet, play: refugeFallsSilent},
			cacheScript{name: name + "a full home", fleet: fleet, play: homeIsFull},
		)
		for _, step := range []string{"TIME", "SCAN", "DUMP", "RESTORE"} {
			scripts = append(scripts, cacheScript{name: name + "a death after " + step, fleet: fleet, play: func(s *cacheScene) {
				s.writeInOutage()
				s.returnUntil(func(q query) bool { return q.is(step) && (step != "SCAN" || q.to == nodeB) })
				s.relaunch(s.main)
				s.until("the pool is in use", s.healthy)
				s.read(s.main)
			}})
		}
	}
	scripts = append(scripts,
		cacheScript{name: "a late RESTORE", fleet: true, play: restoreIsLate},
		cacheScript{name: "a late write after a restart", fleet: true, play: func(s *cacheScene) {
			s.restartEmpty()
			writeFollowsTheCopy(s)
		}},
		cacheScript{name: "a late write without a record", fleet: true, play: func(s *cacheScene) {
			s.writeInOutage()
			s.replaceCoordinator()
			s.write(s.follower)
			writeFollowsTheCopy(s)
		}},
	)
	for i := range scripts {
		scripts[i].isWarm = true
	}
	return scripts
}

func TestReturningServerGetsTheValuesOfItsRefugesAndNoOldOne(t *testing.T) {
	playCacheScripts(t, warmScripts())
}
