package simtest

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"ringmain/internal/state"
	"ringmain/internal/testkit/simredis"
)

var (
	errNotWaited = errors.New("a command has failed instead of waiting")
	errInVain    = errors.New("a command has waited although nothing could take over")
)

// rerouteTimeout is the default of timeouts.reroute.
const rerouteTimeout = 10 * time.Second

// waitScripts are played by a sole proxy and by a fleet, unless they need a fleet.
var waitScripts = []cacheScript{
	{name: "a server crashes", play: func(s *cacheScene) {
		s.servers[nodeA].Crash()
		s.allSucceed(s.sendOfEachKind())
	}},
	{name: "a server crashes under reads", play: func(s *cacheScene) {
		other := keyWithChoices(nodeB)
		clients := s.sendToEach(s.getKey(), []string{"MGET", s.key, other}, []string{"SET", other + "2", "v"}, []string{"EXISTS", s.key, other})
		s.servers[nodeA].Loop.Pause()
		s.run(50 * time.Millisecond)
		s.servers[nodeA].Crash()
		s.allSucceed(clients)
	}},
	{name: "a server restarts from its dump", play: func(s *cacheScene) {
		dump := s.servers[nodeA].Snapshot()
		s.write(s.main)
		s.restartServer(nodeA, dump)
		s.servers[nodeA].Load(2 * time.Second)
		s.run(5 * time.Millisecond)
		s.readUntil("a is back", s.isBack(nodeA))
	}},
	{name: "each server stops as the last one returns", play: func(s *cacheScene) {
		for _, server := range []int{nodeB, nodeA, nodeC, nodeA} {
			s.servers[server].Crash()
			s.readUntil("a server is rerouted", func() bool { return s.main.statuses[server].Rerouted })
			s.restartServer(server, simredis.Snapshot{})
			s.readUntil("a server is back", func() bool { return s.main.statuses[server].InUse })
		}
	}},
	{name: "a refuge is dirty", play: func(s *cacheScene) {
		s.takeAway(nodeA)
		s.write(s.main)
		end := s.refuse(query.flushesDirtyRefuge)
		s.bringBack(nodeA)
		s.takeAway(nodeA)
		clients := s.sendOfEachKind()
		s.run(time.Second)
		end()
		s.allSucceed(clients)
	}},
	{name: "a marker is confirmed late", play: func(s *cacheScene) {
		end := s.refuse(func(q query) bool { return q.to == nodeB && q.writesMarker() })
		s.unreachable[nodeA] = true
		s.awaitStatus(nodeA, "out", func(status state.Status) bool { return !status.InUse })
		clients := s.sendOfEachKind()
		s.run(time.Second)
		end()
		s.allSucceed(clients)
	}},
	{name: "a second server dies", play: func(s *cacheScene) {
		s.takeAway(nodeB)
		s.servers[nodeA].Crash()
		s.run(5 * time.Millisecond)
		s.allFailWithin(rerouteTimeout/2, s.sendToEach(s.getKey()))
		s.allFailWithin(0, s.sendToEach(s.getKey(), s.setKey(), []string{"KEYS", "*"}))
	}},
	{name: "the database is not rerouted", play: func(s *cacheScene) {
		s.database = 3
		s.servers[nodeA].Crash()
		s.run(5 * time.Millisecond)
		s.allFailWithin(0, s.sendToEach(s.getKey()))
		s.awaitStatus(nodeA, "rerouted", func(status state.Status) bool { return status.Rerouted })
		s.allFailWithin(0, s.sendToEach(s.getKey()))
	}},
	{name: "the store is lost", fleet: true, play: func(s *cacheScene) {
		s.store.down++
		s.servers[nodeA].Crash()
		s.run(5 * time.Millisecond)
		s.allFailWithin(rerouteTimeout-time.Second, []*sceneClient{s.connect(s.main.address(0)).send(s.getKey()...)})
		s.allFailWithin(0, []*sceneClient{s.connect(s.main.address(1)).send(s.getKey()...)})
		s.store.down--
		s.awaitStatus(nodeA, "rerouted", func(status state.Status) bool { return status.Rerouted })
		s.bringBackRestarted(nodeA)
		s.servers[nodeA].Crash()
		s.allSucceed(s.sendOfEachKind())
	}},
	{name: "no member runs", fleet: true, play: func(s *cacheScene) {
		s.main.kill()
		s.servers[nodeA].Crash()
		s.run(5 * time.Millisecond)
		began, c := s.w.Now(), s.connect(s.follower.address(0)).send(s.getKey()...)
		reply := fmt.Sprint(c.receive())
		s.require("the wait ends with its cause and its setting, not "+reply,
			s.w.Now()-began >= rerouteTimeout && strings.Contains(reply, `node "a"`) && strings.HasSuffix(reply, "(timeouts.reroute)"))
		s.allFailWithin(0, s.sendToEach(s.getKey(), s.setKey(), s.getKey()))

		s.relaunch(s.main)
		s.awaitStatus(nodeA, "rerouted", func(status state.Status) bool { return status.Rerouted })
		s.bringBackRestarted(nodeA)
		s.servers[nodeA].Crash()
		s.allSucceed(s.sendOfEachKind())
	}},
	{name: "the wait is turned off", failsAtOnce: true, play: func(s *cacheScene) {
		s.servers[nodeA].Crash()
		s.allFailWithin(0, []*sceneClient{s.connect(s.main.address(0)).send(s.getKey()...)})
	}},
}

func TestCommandsOfACacheWaitWhileSomethingCanTakeOver(t *testing.T) {
	var scripts []cacheScript
	for _, c := range waitScripts {
		play := c.play
		c.play = func(s *cacheScene) {
			play(s)
			s.run(3 * time.Second)
			s.require("the log blames no empty slot", !strings.Contains(s.log.String(), `node=""`))
		}
		if !c.fleet && !c.failsAtOnce { // a sole proxy may reroute before the first command
			scripts = append(scripts, c)
		}
		c.name, c.fleet = c.name+" in a fleet", true
		scripts = append(scripts, c)
	}
	playCacheScripts(t, scripts)
}

// sendToEach sends a pipeline to each loop of each process that runs.
func (s *cacheScene) sendToEach(commands ...[]string) (clients []*sceneClient) {
	for _, p := range s.processes {
		for loop := range 2 {
			if p.runs {
				clients = append(clients, s.connect(p.address(loop)))
			}
		}
	}
	for _, c := range clients {
		for _, args := range commands {
			c.send(args...)
		}
	}
	return clients
}

// sendOfEachKind sends commands that need the key's server, once the proxies have noticed a closed connection.
func (s *cacheScene) sendOfEachKind() (clients []*sceneClient) {
	s.run(5 * time.Millisecond)
	other := keyWithChoices(nodeB)
	clients = s.sendToEach(s.getKey(), []string{"MGET", s.key, other}, []string{"DEL", s.key, other})
	clients = append(clients, s.connect(s.main.address(0)).send(s.setKey()...), s.connect(s.main.address(1)), s.connect(s.main.address(0)))
	clients[len(clients)-2].sendTransaction(s.setKey()...)
	clients[len(clients)-1].transmit(nil, "KEYS", "*")
	return clients
}

// errors waits for the client's replies, and returns those that are errors.
func (c *sceneClient) errors() (failures []any) {
	tells := c.s.mistake.tells
	defer func() { c.s.mistake.tells = tells }()
	c.s.mistake.tells = func(reply any) any {
		if _, failed := reply.(error); failed {
			failures = append(failures, reply)
		}
		return reply
	}
	c.succeeds()
	return failures
}

func (s *cacheScene) allSucceed(clients []*sceneClient) {
	for _, c := range clients {
		if failures := c.errors(); failures != nil {
			panic(scriptStuck{fmt.Errorf("%w: %v", errNotWaited, failures)})
		}
	}
}

// allFailWithin demands CLUSTERDOWN for each command, after at most the given time and a few round trips.
func (s *cacheScene) allFailWithin(d time.Duration, clients []*sceneClient) {
	began := s.w.Now()
	for _, c := range clients {
		sent := len(c.pending)
		failures := c.errors()
		isOther := func(reply any) bool { return !strings.HasPrefix(fmt.Sprint(reply), "CLUSTERDOWN") }
		s.require(fmt.Sprint("all commands get CLUSTERDOWN, not just ", failures), len(failures) == sent && !slices.ContainsFunc(failures, isOther))
		if took := s.w.Now() - began; took > d+50*time.Millisecond {
			panic(scriptStuck{fmt.Errorf("%w: %v after %v", errInVain, failures, took)})
		}
	}
}

// readUntil reads keys of all servers through all loops, without a pause and without an error, until a condition holds.
func (s *cacheScene) readUntil(what string, holds func() bool) {
	keys := []string{"MGET", s.key, keyWithChoices(nodeB), keyWithChoices(nodeC)}
	clients := s.sendToEach()
	for end := s.w.Now() + 30*time.Second; !holds(); s.run(5 * time.Millisecond) {
		s.require(what, s.w.Now() < end)
		for _, c := range clients {
			c.send(s.getKey()...).send(keys...)
		}
		s.allSucceed(clients)
	}
}

// isBack returns a condition that holds once main uses a server's present process.
func (s *cacheScene) isBack(server int) func() bool {
	return func() bool {
		return s.main.statuses[server].InUse && s.main.cores[0].Servers.Server(int32(server)).RunID() == s.servers[server].RunID()
	}
}

func (s *cacheScene) bringBackRestarted(server int) {
	s.restartServer(server, simredis.Snapshot{})
	s.bringBack(server)
}
