package simtest

import (
	"context"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"ringmain/internal/peers"
	"ringmain/internal/state"
	"ringmain/internal/state/record"
	"ringmain/internal/topology/rerouting"
)

// recordScripts happen while the server a of a fleet is out, and b has the key in its refuge. Afterwards a returns, and a client reads.
var recordScripts = []struct {
	name    string
	servers int
	emptied string // a part of the reason in the log; "" if a keeps a key that nobody has written
	catches []cacheMutant
	events  func(*cacheScene)
}{
	{name: "nothing is written", events: func(*cacheScene) {}},
	{name: "a key is written", catches: []cacheMutant{addsNoNames}, events: func(s *cacheScene) { s.write(s.follower) }},
	{name: "a second outage begins", events: func(s *cacheScene) {
		s.write(s.follower)
		s.bringBack(nodeA)
		s.takeAway(nodeA)
	}},
	{name: "another server leaves and returns", servers: 5, events: func(s *cacheScene) {
		s.write(s.follower)
		s.takeAway(nodeB)
		s.bringBack(nodeB)
	}},
	{name: "the server with the record is drained", servers: 5, events: func(s *cacheScene) {
		s.write(s.follower)
		err := s.order(func(ctx context.Context, to rerouting.Rerouter) error { return to.Drain(ctx, nodeB) })
		s.require("b is drained", err == nil)
	}},
	{name: "the server with the record fails", servers: 5, emptied: "is not available on node", events: func(s *cacheScene) {
		s.write(s.follower)
		s.takeAway(nodeB)
	}},
	{name: "a write arrives after the record was read", catches: []cacheMutant{controllerKillsNothing}, events: func(s *cacheScene) {
		s.overtake(s.setKey())
	}},
	{name: "a flush arrives after the record was read", catches: []cacheMutant{flushSkipsRefuge}, events: func(s *cacheScene) {
		s.overtake([]string{"FLUSHALL"})
	}},
	{name: "a client flushes", emptied: record.Flushed, events: func(s *cacheScene) { s.require("the pool is flushed", s.tryFlush(s.follower)) }},
	{name: "the record is evicted", emptied: "has evicted or lost the record", catches: []cacheMutant{overlooksEviction}, events: func(s *cacheScene) {
		s.write(s.follower)
		s.servers[nodeB].Remove(refuge, record.Key(nodeA))
	}},
	{name: "the record is evicted between two writes", emptied: "has evicted or lost the record", catches: []cacheMutant{writesCreateRecord}, events: func(s *cacheScene) {
		s.main.control.Pause() // the coordinator must not see the gap
		s.run(50 * time.Millisecond)
		s.write(s.follower)
		s.servers[nodeB].Remove(refuge, record.Key(nodeA))
		s.require("another key is written", s.connect(s.follower.address(1)).send("SET", s.key+"other", "other").succeeds())
		s.main.control.Resume()
	}},
	{name: "a server refuses a name", emptied: "has refused to record", catches: []cacheMutant{ignoresRefusedName}, events: func(s *cacheScene) {
		s.refuse(query.addsToRecord)
		s.connect(s.follower.address(1)).send(s.setKey()...).succeeds()
	}},
	{name: "the server with the record restarts with an older one", emptied: "has been restarted", catches: []cacheMutant{overlooksRestart}, events: func(s *cacheScene) {
		dump := s.servers[nodeB].Snapshot()
		s.write(s.follower)
		s.unreachable[nodeA] = false
		s.awaitNotices("the return is announced", func(p *state.Plan) bool { return p.Held() == nodeA })
		s.restartServer(nodeB, dump)
	}},
	{name: "the list changes", emptied: "the list of servers has changed", events: func(s *cacheScene) { s.resize(4) }},
	{name: "the coordinator changes", emptied: "another proxy has become the coordinator", events: func(s *cacheScene) {
		s.write(s.follower)
		s.replaceCoordinator()
	}},
	{name: "the coordinator dies in the return and the store is lost", emptied: "out of use", catches: []cacheMutant{reroutesInterruptedReturn}, events: func(s *cacheScene) {
		s.returnUntilMarked()
		s.unreachable[nodeA] = true
		s.replaceCoordinator()
		s.awaitNotices("a is rerouted again", func(p *state.Plan) bool { return p.Change == nil && p.Servers[nodeA].Rerouted })
		s.main.kill()
		s.write(s.follower)
		clear(s.store.texts)
		s.unreachable[nodeA] = false
		s.replaceCoordinator()
	}},
	{name: "a proxy searches the refuges for locks", events: func(s *cacheScene) {
		for _, server := range []int{nodeB, nodeC} {
			s.servers[server].TellsActivity = true
			c := s.connect(s.servers[server].Address())
			for _, command := range [][]string{{"CLIENT", "SETNAME", peers.ReaderName}, {"SELECT", "15"}, {"SCAN", "0"}} {
				c.send(command...).succeeds()
			}
		}
		s.run(3 * time.Second)
		s.write(s.follower)
	}},
}

func TestReturningServerOfAFleetKeepsUnwrittenKeysUnlessTheRecordIsInDoubt(t *testing.T) {
	var scripts []cacheScript
	for _, c := range recordScripts {
		scripts = append(scripts, cacheScript{name: c.name, fleet: true, servers: c.servers, catches: c.catches, play: func(s *cacheScene) {
			s.servers[nodeA].Set(0, s.key+"cold", "cold")
			s.takeAway(nodeA)
			c.events(s)
			s.readAfterReturn()
			_, kept := s.servers[nodeA].Get(0, s.key+"cold")
			line := regexp.MustCompile(`server is emptied.* node=a .*`).FindString(s.log.String())
			if c.emptied == "" {
				s.require(fmt.Sprintf("a keeps its other key (the log has %q)", line), kept && line == "")
			} else {
				s.require(fmt.Sprintf("a is emptied with the reason %q (the log has %q)", c.emptied, line), !kept && strings.Contains(line, c.emptied))
			}
		}})
	}
	playCacheScripts(t, scripts)
}

// awaitNotices waits until b and c, which are a majority, have got a certain plan.
func (s *cacheScene) awaitNotices(what string, holds func(*state.Plan) bool) {
	var has [5]bool
	s.awaitQuery(what, func(q query) bool {
		if q.is("EVAL", state.PutNotice) {
			_, plan := parseNotice(q.args[len(q.args)-1])
			has[q.to] = holds(plan)
		}
		return has[nodeB] && has[nodeC]
	})
}

// returnUntilMarked lets the return of a proceed until only the last plan is missing.
func (s *cacheScene) returnUntilMarked() {
	s.unreachable[nodeA] = false
	s.awaitQuery("a gets its marker", func(q query) bool { return q.to == nodeA && q.writesMarker() })
}

// overtake sends a command through the follower, and delays its parts until the coordinator has read the record. They arrive before
// the coordinator continues.
func (s *cacheScene) overtake(command []string) {
	c := s.connect(s.follower.address(1)).send(command...)
	release := s.delayNext(func(q query) bool { return q.isFrom(s.follower) && q.is("EVAL") })
	s.returnUntilMarked()
	s.main.control.Pause()
	release()
	c.succeeds()
	s.main.control.Resume()
}
