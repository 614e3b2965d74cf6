package simtest

import (
	"context"
	"strings"
	"testing"
	"time"

	"ringmain/internal/state"
	"ringmain/internal/testkit/simredis"
	"ringmain/internal/topology/rerouting"
)

// This file has the scripts in which the server a of a cache announces its stop.

func TestAnnouncedStopOfACachesServerFailsNoCommand(t *testing.T) {
	var scripts []cacheScript
	for name, fleet := range map[string]bool{"sole": false, "fleet": true} {
		scripts = append(scripts,
			cacheScript{name: name + ", it restarts with a dump", fleet: fleet, catches: []cacheMutant{emptiesNothing}, play: func(s *cacheScene) {
				dump := s.outdatedDump()
				s.announceStop()
				s.unreachable[nodeA] = true
				s.undisturbedFor(3 * time.Second)
				s.restartServer(nodeA, dump)
				s.unreachable[nodeA] = false
				key := s.key
				s.key += "other" // a read during the return would have the old value deleted, even if the server is not emptied
				s.readAfterStop()
				s.key = key
				s.readAfterStop()
			}},
			cacheScript{name: name + ", it takes the stop back", fleet: fleet, play: func(s *cacheScene) {
				s.announceStop()
				s.undisturbedFor(3 * time.Second)
				s.require("a stays out", !s.main.statuses[nodeA].InUse && s.mayStop())
				s.servers[nodeA].SetPriority("100")
				s.readAfterStop()
				s.require("a may no longer stop", !s.mayStop())
			}},
			cacheScript{name: name + ", Ringmain restarts", fleet: fleet, play: func(s *cacheScene) {
				s.announceStop()
				s.write(s.main)
				s.relaunch(s.main)
				s.until("the next process reroutes", func() bool { return s.main.statuses[nodeA].Rerouted })
				s.run(8 * time.Second)
				s.require("a has never returned", !strings.Contains(s.log.String(), "server is used again"))
				s.require("a stays out", s.main.statuses[nodeA].Condition.Code == state.AboutToStop && s.mayStop())
				s.servers[nodeA].SetPriority("100")
				s.readAfterStop()
			}},
			cacheScript{name: name + ", a drain has moved its keys", fleet: fleet, play: func(s *cacheScene) {
				s.reloadEdited("keys: forget", "keys: keep")
				s.settle()
				s.require("a is drained", s.order(func(ctx context.Context, to rerouting.Rerouter) error { return to.Drain(ctx, nodeA) }) == nil)
				s.announceStop()
				s.restartServer(nodeA, simredis.Snapshot{})
				s.undisturbedFor(6 * time.Second)
				s.require("a is undrained", s.order(func(ctx context.Context, to rerouting.Rerouter) error { return to.Undrain(ctx, nodeA) }) == nil)
				s.readAfterStop()
			}},
		)
	}
	for i := range scripts {
		scripts[i].failsAtOnce = true // waiting would hide an outage
	}
	playCacheScripts(t, scripts)
}

// announceStop turns hand_over on, and waits until a may stop.
func (s *cacheScene) announceStop() {
	s.reloadEdited("    distribution:", "    hand_over: true\n    distribution:")
	s.settle()
	s.servers[nodeA].SetPriority(state.StopValue)
	s.undisturbed("a may stop", s.setKey, s.mayStop)
}

func (s *cacheScene) mayStop() bool {
	_, has := s.servers[nodeA].Get(refuge, state.MayStopKey)
	return has
}

// readAfterStop reads the key until a while after the return of a.
func (s *cacheScene) readAfterStop() {
	s.undisturbed("a is in use", s.getKey, func() bool { return s.main.statuses[nodeA].InUse })
	end := s.w.Now() + time.Second
	s.undisturbed("a stays in use", s.getKey, func() bool { return s.w.Now() > end })
}

func (s *cacheScene) undisturbedFor(d time.Duration) {
	end := s.w.Now() + d
	s.undisturbed("a is out", s.setKey, func() bool { return s.w.Now() > end })
}

// undisturbed sends a command and a read through each proxy in turn until a condition holds. None may fail.
func (s *cacheScene) undisturbed(what string, command func() []string, holds func() bool) {
	var clients []*sceneClient
	for _, p := range s.processes {
		clients = append(clients, s.connect(p.address(1)))
	}
	for turn, end := 0, s.w.Now()+30*time.Second; !holds(); turn++ {
		s.require(what, s.w.Now() < end)
		writer, reader := clients[turn%len(clients)], clients[(turn+1)%len(clients)]
		s.require("no command fails until "+what, writer.send(command()...).succeeds() && reader.send(s.getKey()...).succeeds())
		s.run(20 * time.Millisecond)
	}
}
