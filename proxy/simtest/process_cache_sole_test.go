package simtest

import (
	"context"
	"strings"
	"testing"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/peers"
	"ringmain/internal/state"
	"ringmain/internal/testkit/simredis"
	"ringmain/internal/topology/rerouting"
)

// This file has the scripts for a cache of a sole proxy. The key has a value on the server a when they begin.

func TestDelayedWritesNeverOverwriteLaterOnesInACache(t *testing.T) {
	playCacheScripts(t, []cacheScript{
		{name: "on a shared connection", catches: []cacheMutant{killsNothing}, play: func(s *cacheScene) {
			c, release := s.delayWrite()
			s.overwriteBefore(c, release)
		}},
		{name: "on a dedicated connection", catches: []cacheMutant{sparesDedicated}, play: func(s *cacheScene) {
			c := s.connect(s.main.address(1))
			s.require("a key is watched", c.send("WATCH", s.key+"other").succeeds())
			c.sendTransaction(s.setKey()...)
			s.overwriteBefore(c, s.delayNext(func(q query) bool { return q.is("MULTI") }))
		}},
		{name: "from a killed proxy", catches: []cacheMutant{sparesPredecessor}, play: func(s *cacheScene) {
			c, release := s.delayWrite()
			s.relaunch(s.main)
			s.overwriteBefore(c, release)
		}},
		{name: "during the return of their server", catches: []cacheMutant{controllerKillsNothing}, play: func(s *cacheScene) {
			c, release := s.delayWrite()
			s.takeAway(nodeA)
			s.require("the delayed write is forgotten", c.succeeds())
			s.write(s.main)
			s.returnUntilCleaned()
			release()
			s.readAfterReturn()
		}},
	})
}

// delayWrite sends a write of the key, which stays in the network until release is called.
func (s *cacheScene) delayWrite() (c *sceneClient, release func()) {
	c = s.connect(s.main.address(1)).send(s.setKey()...)
	return c, s.delayNext(func(q query) bool { return q.is("SET", s.key) })
}

// overwriteBefore waits until the delayed write of a client has failed. It then writes the key, releases that write, and reads.
func (s *cacheScene) overwriteBefore(c *sceneClient, release func()) {
	s.require("the delayed write fails", !c.succeeds())
	s.write(s.main)
	release()
	s.read(s.main)
}

// returnUntilCleaned lets the return of a proceed until its old values are deleted. Clients still use the refuges.
func (s *cacheScene) returnUntilCleaned() {
	s.unreachable[nodeA] = false
	s.awaitQuery("a is cleaned", query.flushesOwnRefuge)
}

// writeInOutage takes a away, and writes the key in its refuge.
func (s *cacheScene) writeInOutage() {
	s.takeAway(nodeA)
	s.write(s.main)
}

// readAfterReturn brings a back, and reads the key.
func (s *cacheScene) readAfterReturn() {
	s.bringBack(nodeA)
	s.read(s.main)
}

// outdatedDump returns the data of a, and then writes the key.
func (s *cacheScene) outdatedDump() simredis.Snapshot {
	dump := s.servers[nodeA].Snapshot()
	s.write(s.main)
	return dump
}

func TestReturningServerOfASoleProxyHasNoOldValues(t *testing.T) {
	playCacheScripts(t, []cacheScript{
		{name: "a key is written", catches: []cacheMutant{recordsNothing}, play: func(s *cacheScene) {
			s.servers[nodeA].Set(0, s.key+"cold", "cold")
			s.writeInOutage()
			s.readAfterReturn()
			s.require("the server keeps its other key", s.servers[nodeA].Has(0, s.key+"cold"))
		}},
		{name: "the record overflows", catches: []cacheMutant{ignoresOverflow, ignoresOneOverflow}, play: func(s *cacheScene) {
			s.writeInOutage()
			s.main.cores[1].Servers.RecordKey(nodeA, 0, make([]byte, 16<<20)) // stands for the names of many keys
			s.readAfterReturn()
		}},
		{name: "a client flushes", catches: []cacheMutant{ignoresFlush}, play: func(s *cacheScene) {
			s.takeAway(nodeA)
			s.require("the pool is flushed", s.tryFlush(s.main))
			s.readAfterReturn()
		}},
		{name: "a client flushes while too many are out", catches: []cacheMutant{confirmsFailedFlush}, play: func(s *cacheScene) {
			s.takeAway(nodeB)
			s.unreachable[nodeA] = true
			s.awaitStatus(nodeA, "out", func(status state.Status) bool { return !status.InUse })
			s.tryFlush(s.main)
			s.readAfterReturn()
		}},
		{name: "it restarts with a dump", catches: []cacheMutant{emptiesNothing}, play: restartInOutage},
		{name: "it restarts unnoticed", catches: []cacheMutant{acceptsAnyProcess}, play: func(s *cacheScene) {
			s.restartServer(nodeA, s.outdatedDump())
			s.main.control.Pause()
			s.try(s.main, s.getKey)
			s.main.control.Resume()
			s.readAfterReturn()
		}},
		{name: "one loop lags", catches: []cacheMutant{skipsLoopBarrier}, play: func(s *cacheScene) {
			s.takeAway(nodeA)
			s.returnUntilCleaned()
			catchUp := s.lag()
			s.settle()
			s.write(s.main)
			catchUp()
			s.readAfterReturn()
		}},
		{name: "another proxy ends rerouting", catches: []cacheMutant{endsReroutingHastily}, play: func(s *cacheScene) {
			s.writeInOutage()
			s.connect(s.servers[nodeB].Address()).send("CLIENT", "SETNAME", peers.NamePrefix+"another")
			s.awaitStatus(nodeA, "not rerouted", func(status state.Status) bool { return !status.Rerouted })
			s.settle()
			s.main.control.Pause()
			s.unreachable[nodeA] = false
			s.try(s.main, s.getKey)
			s.main.control.Resume()
			s.readAfterReturn()
		}},
		{name: "a reload replaces the controller", catches: []cacheMutant{reloadLosesRecord}, play: func(s *cacheScene) {
			s.writeInOutage()
			before := s.main.rerouter
			s.reloadEdited("connect: 100ms", "connect: 200ms")
			s.until("the pool has another rerouter", func() bool { return !s.main.reloading && s.main.rerouter != before })
			s.readAfterReturn()
		}},
		{name: "a reload ends rerouting", catches: []cacheMutant{endsReroutingInOutage}, play: func(s *cacheScene) {
			s.writeInOutage()
			s.reloadEdited("    on_node_down: reroute\n    moves: {keys: forget}\n", "")
			s.until("the reload is refused", func() bool { return s.main.refusal != "" })
			callOnce(&s.mistake.refused)
			s.unreachable[nodeA] = false
			s.until("the file is in force", func() bool { return !s.main.reloading })
			s.settle()
			s.read(s.main)
		}},
	})
}

func restartInOutage(s *cacheScene) {
	dump := s.outdatedDump()
	s.takeAway(nodeA)
	s.restartServer(nodeA, dump)
	s.readAfterReturn()
}

// reloadEdited begins a reload with three servers, and a replacement in the settings of the pool.
func (s *cacheScene) reloadEdited(old, with string) {
	text := strings.Replace(s.settings(), old, with, 1)
	s.settings = func() string { return text }
	s.main.file = s.file(s.servers[:3])
	s.main.reload()
}

func TestRefugesOfASoleProxyHaveNoOldValues(t *testing.T) {
	playCacheScripts(t, []cacheScript{
		{name: "the owner fails twice", catches: []cacheMutant{keepsRefuges}, play: failTwice},
		{name: "the refuge fails and returns", servers: 5, catches: []cacheMutant{keepsOwnRefuge}, play: func(s *cacheScene) {
			s.writeInOutage()
			s.takeAway(nodeB)
			s.write(s.main)
			s.bringBack(nodeB)
			s.read(s.main)
		}},
		{name: "the refuge stays dirty", servers: 5, catches: []cacheMutant{usesDirtyRefuges, failureForgetsDirty, skipsDirtyRefuges}, play: func(s *cacheScene) {
			allowFlush := s.refuse(func(q query) bool { return q.to == nodeB && q.flushesDirtyRefuge() })
			s.writeInOutage()
			s.writeAtHomeAndFailAgain()
			s.try(s.main, s.getKey)
			s.try(s.main, s.setKey)
			allowFlush()
			s.settle()
			s.write(s.main)
			s.takeAway(nodeB)
			s.read(s.main)
		}},
		{name: "the owner returns while it is not rerouted", catches: []cacheMutant{keepsIdleRefuges}, play: func(s *cacheScene) {
			s.writeInOutage()
			s.returnUntilCleaned()
			var marked [3]bool
			s.awaitQuery("the others have their markers", func(q query) bool {
				marked[q.to] = marked[q.to] || q.writesMarker()
				return marked[nodeB] && marked[nodeC]
			})
			allowMarkers := s.refuse(query.writesMarker)
			s.awaitStatus(nodeA, "not served", func(status state.Status) bool { return !status.Rerouted && !status.InUse })
			s.returnUntilCleaned()
			allowMarkers()
			s.writeAtHomeAndFailAgain()
			s.read(s.main)
		}},
	})
}

func failTwice(s *cacheScene) {
	s.writeInOutage()
	s.writeAtHomeAndFailAgain()
	s.read(s.main)
}

// writeAtHomeAndFailAgain brings a back for one write. No inspection can count the keys in a refuge meanwhile: it would take old values
// for those of another program, and end rerouting.
func (s *cacheScene) writeAtHomeAndFailAgain() {
	defer s.refuse(func(q query) bool { return q.is("DBSIZE") && q.to != nodeA })()
	s.bringBack(nodeA)
	s.write(s.main)
	s.takeAway(nodeA)
}

func TestSuccessorOfAKilledProxyTrustsNoOldData(t *testing.T) {
	playCacheScripts(t, []cacheScript{
		{name: "a server restarts meanwhile", catches: []cacheMutant{markerLacksRunID}, play: func(s *cacheScene) {
			s.restartServer(nodeA, s.outdatedDump())
			s.readAfterKill()
		}},
		{name: "only the server that was out answers", catches: []cacheMutant{trustsOneMarker}, play: func(s *cacheScene) {
			s.writeInOutage()
			s.unreachable[nodeB], s.unreachable[nodeC] = true, true
			s.readAfterKill()
		}},
		{name: "two processes have used the same epoch", catches: []cacheMutant{markerLacksIncarnation}, play: func(s *cacheScene) {
			epoch := epochOf(s.markerOn(nodeA)) + 2 // the next process takes one for its start, and one to reroute
			allowMarkers := s.refuse(func(q query) bool { return q.to == nodeB && q.writesMarker() })
			s.unreachable[nodeC] = true
			s.until("only a has later markers", func() bool { return epochOf(s.markerOn(nodeA)) == epoch })
			s.main.kill()
			s.settle()
			allowMarkers()
			s.unreachable[nodeA], s.unreachable[nodeC] = true, false
			s.relaunch(s.main)
			s.writeInOutage()
			s.require("b has the epoch of a", epochOf(s.markerOn(nodeB)) == epoch)
			s.readAfterKill()
		}},
		{name: "the markers of a failure are refused", catches: []cacheMutant{marksAfterRerouting}, play: func(s *cacheScene) {
			allowMarkers := s.refuse(query.writesMarker)
			s.unreachable[nodeA] = true
			s.awaitStatus(nodeA, "out", func(status state.Status) bool { return !status.InUse })
			s.try(s.main, s.setKey)
			s.main.kill()
			s.settle()
			allowMarkers()
			s.readAfterKill()
		}},
		{name: "a key is written during a return", catches: []cacheMutant{marksBeforeBarrier}, play: func(s *cacheScene) {
			s.takeAway(nodeA)
			s.returnUntilCleaned()
			s.main.control.Pause()
			s.write(s.main)
			s.readAfterKill()
		}},
		{name: "another server does not confirm a return", catches: []cacheMutant{marksReturningFirst}, play: loseMarkerReply(nodeC)},
		{name: "the server does not confirm its return", catches: []cacheMutant{ignoresUncertainMarker}, play: loseMarkerReply(nodeA)},
	})
}

// readAfterKill replaces the process of main by one that reaches a, and reads the key.
func (s *cacheScene) readAfterKill() {
	s.unreachable[nodeA] = false
	s.relaunch(s.main)
	s.readAfterReturn()
}

// loseMarkerReply returns a script in which a server stores the marker for the return of a, but the reply is lost, and a fails again.
func loseMarkerReply(server int) func(*cacheScene) {
	return func(s *cacheScene) {
		s.takeAway(nodeA)
		s.returnUntilCleaned()
		end := s.addRule(func(q query) []byte {
			if q.to != server || !q.writesMarker() {
				return nil
			}
			q.raw(q.args...)
			s.unreachable[nodeA] = true
			return q.reset()
		})
		s.until("the reply is lost", func() bool { return s.unreachable[nodeA] })
		end()
		s.write(s.main)
		s.readAfterKill()
	}
}

func TestOtherListsOfASoleProxyBringNoOldValuesBack(t *testing.T) {
	playCacheScripts(t, []cacheScript{
		{name: "reloads move a key and back", catches: []cacheMutant{keepsLeftovers}, play: moveKeyAndBack},
		{name: "restarts move a key and back", servers: 4, catches: []cacheMutant{markerLacksPlacement}, play: func(s *cacheScene) {
			three, four := s.file(s.servers[:3]), s.main.file
			s.relaunchWith(three)
			s.useKey(nodeD, nodeA)
			s.relaunchWith(four)
			s.write(s.main)
			s.relaunchWith(three)
			s.read(s.main)
		}},
		{name: "a restart moves it back before the sweep", catches: []cacheMutant{markerLacksLeftovers}, play: func(s *cacheScene) {
			s.useKey(nodeD, nodeA)
			s.refuse(query.sweeps)
			s.resize(4)
			s.write(s.main)
			s.relaunchWith(s.file(s.servers[:3]))
			s.read(s.main)
		}},
		{name: "a server that has left with its marker is listed again", servers: 4, play: func(s *cacheScene) {
			four := s.main.file
			s.useKey(nodeD, nodeA)
			end := s.refuse(func(q query) bool {
				return q.to == nodeD && (q.is("DEL", state.MarkerKey) || q.is("UNLINK", state.MarkerKey))
			})
			s.resize(3)
			s.require("d keeps its marker", s.markerOn(nodeD) != "")
			end()
			s.write(s.main)
			s.relaunchWith(four)
			s.try(s.main, s.getKey)
		}},
		{name: "most servers leave while they are down, and are listed again", play: func(s *cacheScene) {
			s.relistAfterOutage(s.file(s.servers[nodeC:]))
		}},
		{name: "most servers are replaced while they are down, and are listed again", play: func(s *cacheScene) {
			file := s.file(s.servers[:3])
			nodes := file.Pools["main"].Nodes
			nodes[nodeA].Address, nodes[nodeB].Address = s.servers[nodeD].Address(), s.servers[nodeE].Address()
			s.relistAfterOutage(file)
		}},
		{name: "an outdated replica replaces a server", catches: []cacheMutant{trustsAnyPromotion}, play: func(s *cacheScene) {
			file := s.file(s.servers[:3])
			file.Pools["main"].Nodes[nodeA].Address = s.promoteEarly()
			s.relaunchWith(file)
			s.readAroundAdoption()
		}},
		{name: "a replica with all writes replaces a server that is out", catches: []cacheMutant{recordsNothing}, play: func(s *cacheScene) {
			address := s.handOver(s.writeInOutage)
			s.main.file = s.file(s.servers[:3])
			s.main.file.Pools["main"].Nodes[nodeA].Address = address
			s.main.reload()
			s.readAfterHandover()
		}},
		{name: "reloads end rerouting and begin it again", play: func(s *cacheScene) {
			const rerouting, plain = "    on_node_down: reroute\n    moves: {keys: forget}\n", "    on_node_down: fail\n"
			s.writeInOutage()
			s.bringBack(nodeA)
			s.reloadEdited(rerouting, plain)
			s.until("the pool is plain", func() bool { return !s.main.reloading && s.main.rerouter == nil })
			s.read(s.main)
			s.write(s.main)
			s.reloadEdited(plain, rerouting)
			s.until("the pool reroutes", func() bool { return !s.main.reloading && s.main.rerouter != nil && s.healthy() })
			s.takeAway(nodeA)
			s.read(s.main)
			s.write(s.main)
			s.readAfterReturn()
		}},
	})
}

func moveKeyAndBack(s *cacheScene) {
	s.useKey(nodeD, nodeA)
	s.resize(4)
	s.write(s.main)
	s.resize(3)
	s.read(s.main)
}

// relistAfterOutage forces a file without the servers a and b on the pool while they are down, so that they keep their markers. It then
// writes the key, and reads it after a restart with the first file.
func (s *cacheScene) relistAfterOutage(file *config.Config) {
	first := s.main.file
	s.unreachable[nodeA], s.unreachable[nodeB] = true, true
	for _, slot := range []int{nodeA, nodeB} {
		s.awaitStatus(slot, "out", func(status state.Status) bool { return !status.InUse })
	}
	err := s.order(func(context.Context, rerouting.Rerouter) error {
		return s.main.apply(s.main.read(file), true, func() {})
	})
	s.require("the reload succeeds", err == nil)
	s.until("a has left", func() bool { return !state.HasAddress(s.main.rerouter.Layout().Servers, s.servers[nodeA].Address()) })
	s.settle()
	s.write(s.main)
	s.unreachable[nodeA], s.unreachable[nodeB] = false, false
	s.require("a and b have markers of one view", epochOf(s.markerOn(nodeA)) == epochOf(s.markerOn(nodeB)))
	s.relaunchWith(first)
	s.read(s.main)
}

// relaunchWith restarts main with another file.
func (s *cacheScene) relaunchWith(file *config.Config) {
	s.main.file = file
	s.relaunch(s.main)
	s.settle()
}

// promoteEarly makes d a replica of a, and promotes it before the next write. It returns the address of d.
func (s *cacheScene) promoteEarly() string {
	replica := s.servers[nodeD]
	replica.ReplicaOf(s.servers[nodeA].Address())
	s.until("the replica has its copy", replica.Linked)
	s.require("it is promoted", s.connect(replica.Address()).send("REPLICAOF", "NO", "ONE").succeeds())
	s.write(s.main)
	return replica.Address()
}

// handOver makes d a replica of a, calls before, and lets the two change roles, as with FAILOVER. It returns the address of d.
func (s *cacheScene) handOver(before func()) string {
	former, replica := s.servers[nodeA], s.servers[nodeD]
	former.Set(0, s.key+"cold", "cold")
	replica.ReplicaOf(former.Address())
	s.until("the replica has its copy", replica.Linked)
	before()
	s.until("the replica has the last write", func() bool {
		written, _ := former.Get(0, s.key)
		copied, _ := replica.Get(0, s.key)
		return copied == written
	})
	replica.ReplicaOf("")
	former.ReplicaOf(replica.Address())
	s.until("the former primary follows", former.Linked)
	s.unreachable[nodeA] = false
	return replica.Address()
}

// readAfterHandover reads the key once a is in use at the address of d, which must have kept its other key.
func (s *cacheScene) readAfterHandover() {
	s.until("a is in use at its new address", func() bool {
		list := s.main.rerouter.Layout().Servers // in a fleet, it gets another slot
		return list[state.Find(list, "a")].Address == s.servers[nodeD].Address() && s.healthy()
	})
	s.settle()
	s.read(s.main)
	_, isKept := s.servers[nodeD].Get(0, s.key+"cold")
	s.require("the server keeps its other key", isKept)
}

// readAroundAdoption reads the key before and after an operator gives up the data of a server that waits.
func (s *cacheScene) readAroundAdoption() {
	s.try(s.main, s.getKey)
	err := s.order(func(ctx context.Context, to rerouting.Rerouter) error { return to.Adopt(ctx, true) })
	s.require("a server waits for the operator", err == nil)
	s.read(s.main)
}

func TestNearCacheOfAPoolThatReroutesKnowsItsOwnWrites(t *testing.T) {
	playCacheScripts(t, []cacheScript{{name: "a read overtakes the invalidation", near: true, catches: []cacheMutant{nearIgnoresWrites}, play: func(s *cacheScene) {
		for range 5 {
			s.read(s.main)
			s.run(100 * time.Millisecond)
		}
		s.require("the key is cached", nearHits(s.main.cores) > 0)
		s.holdsPushes = true
		s.write(s.main)
		s.read(s.main)
	}}})
}
