package simtest

import (
	"context"
	"fmt"
	"testing"

	"ringmain/internal/state"
	"ringmain/internal/state/record"
	"ringmain/internal/topology/rerouting"
)

// This file has the scripts for a start on servers that have evicted their markers.

func TestStartAfterEvictedMarkersHasNoOldValuesAndNoNeedlessOutage(t *testing.T) {
	playCacheScripts(t, evictionScripts())
}

func evictionScripts() (all []cacheScript) {
	for _, script := range []cacheScript{
		{name: "all markers are evicted", play: func(s *cacheScene) {
			s.evictAfterOutage()
			s.unreachable[nodeA] = false
			s.startAgain()
			s.until("the pool is in use", s.healthy)
			s.read(s.main)
		}},
		{name: "a rerouted key is left", play: func(s *cacheScene) {
			s.evictAfterOutage()
			s.servers[nodeB].Set(refuge, s.key+"other", "rerouted")
			s.unreachable[nodeA] = false
			s.startAgain()
			s.until("the pool is in use", s.healthy)
			s.read(s.main)
		}},
		{name: "the failed server returns after the start", play: func(s *cacheScene) {
			s.evictAfterOutage()
			s.startAgain()
			s.awaitStatus(nodeA, "rerouted", func(status state.Status) bool { return status.Rerouted })
			s.write(s.main)
			s.readAfterReturn()
		}},
		{name: "the scripts are flushed, too", play: func(s *cacheScene) {
			s.evictAfterOutage()
			s.unreachable[nodeA] = false
			for server := range 3 {
				s.directly(server, 0, "SCRIPT", "FLUSH")
			}
			s.startAndAdopt()
		}},
		{name: "the servers restart from their dumps", play: func(s *cacheScene) {
			s.evictAfterOutage()
			s.unreachable[nodeA] = false
			for server := range 3 {
				s.restartServer(server, s.servers[server].Snapshot())
			}
			s.startAndAdopt()
		}},
		{name: "a server has the keys of another node", play: func(s *cacheScene) {
			s.evictAfterOutage()
			s.unreachable[nodeA] = false
			for n := range 5 {
				s.servers[nodeC].Set(0, fmt.Sprint(s.key, n), "foreign")
			}
			s.startAgain()
			s.awaitOperatorFor(nodeC)
			s.require("c keeps its keys", s.servers[nodeC].Has(0, s.key+"0"))
		}},
	} {
		inFleet := script
		inFleet.name, inFleet.fleet = script.name+" in a fleet", true
		all = append(all, script, inFleet)
	}
	return all
}

// evictAfterOutage outdates the key on a, and kills all proxies. The store then loses its data, and the servers evict their refuges.
func (s *cacheScene) evictAfterOutage() {
	s.writeInOutage()
	for _, p := range s.processes {
		p.kill()
	}
	if s.settle(); s.shared {
		clear(s.store.texts)
	}
	for i, host := range s.servers[:3] {
		host.Policy = "allkeys-lru"
		host.Set(0, keyWithChoices(i)+"cold", "cold")
		for _, key := range []string{s.key, state.MarkerKey, state.NoticeKey, state.RosterKey, record.Key(nodeA)} {
			host.Remove(refuge, key)
		}
		s.require("the refuge is empty", host.Len(refuge) == 0)
	}
}

// startAgain starts the proxies after evictAfterOutage.
func (s *cacheScene) startAgain() {
	for _, p := range s.processes {
		p.start()
	}
	s.until("main accepts clients", func() bool { return s.main.serves })
}

// awaitOperatorFor waits until a server needs an operator. The key is read meanwhile.
func (s *cacheScene) awaitOperatorFor(slot int) {
	s.try(s.main, s.getKey)
	s.awaitStatus(slot, "waiting for an operator", func(status state.Status) bool { return status.Condition.Unadopted })
}

// startAndAdopt is startAgain for servers that cannot be recognised.
func (s *cacheScene) startAndAdopt() {
	s.startAgain()
	s.awaitOperatorFor(nodeA)
	s.require("the status names the cause", s.main.statuses[nodeA].Condition.Cause == state.MarkerMayBeEvicted)
	s.require("the servers are emptied", s.order(func(ctx context.Context, to rerouting.Rerouter) error { return to.Adopt(ctx, true) }) == nil)
	s.until("the pool is in use", s.healthy)
	s.read(s.main)
}
