package simtest

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"ringmain/internal/state"
	"ringmain/internal/testkit/history"
	"ringmain/internal/testkit/tier"
)

// In these scenes, a plain write is under way when its server fails. It must succeed, unless the server stays in use. No proxy may
// return the older value afterwards.

var (
	errOlderValue   = errors.New("a client has read a value that an acknowledged write had replaced")
	errWrongOutcome = errors.New("a command under way has had another outcome than it should")
)

type forgetScene struct {
	name   string
	script cacheScript // without play
	// play gets a client of the sole proxy or the follower, and leaves all servers in use. It reports whether the client's commands
	// had the replies that they should.
	play func(s *cacheScene, c *sceneClient) bool
}

var forgetScenes = []forgetScene{
	{name: "SET", play: losesWrite("SET @ new")},
	{name: "a split DEL", play: losesWrite("DEL @ a b c d")},
	{name: "MSET beside a near cache", script: cacheScript{near: true}, play: losesWrite("MSET @ new")},
	{name: "SET in another database", script: cacheScript{databases: twoDatabases}, play: func(s *cacheScene, _ *sceneClient) bool {
		s.database = 1
		s.write(s.main)
		c := s.connect(s.processes[0].address(1))
		c.send(s.getKey()...).succeeds()
		return losesWrite("SET @ new")(s, c)
	}},
	{name: "a write that arrives after the return", play: func(s *cacheScene, c *sceneClient) bool {
		c.send(s.setKey()...)
		release := s.delayNext(func(q query) bool { return q.is("SET", s.key) })
		s.takeAway(nodeA)
		ok := c.succeeds()
		s.bringBack(nodeA)
		s.read(s.main)
		release()
		return ok && s.ask(s.main, "GET @") == nil
	}},
	{name: "a write whose refuge fails", script: cacheScript{servers: 5}, play: func(s *cacheScene, c *sceneClient) bool {
		s.takeAway(nodeA)
		s.write(s.processes[0])
		s.unreachable[nodeB] = true
		ok := c.send(s.setKey()...).succeeds()
		s.takeAway(nodeB)
		s.read(s.main)
		s.bringBack(nodeB)
		s.read(s.main)
		s.bringBack(nodeA)
		return ok
	}},
	{name: "a restart from a dump", play: func(s *cacheScene, c *sceneClient) bool {
		dump := s.servers[nodeA].Snapshot()
		c.send(s.getKey()...).send(s.setKey()...).send(s.getKey()...)
		s.delayNext(func(q query) bool { return q.is("GET", s.key) })
		s.restartServer(nodeA, dump)
		ok := c.allSucceed()
		s.awaitStatus(nodeA, "in use", func(status state.Status) bool { return status.InUse })
		return ok
	}},
	{name: "a stall", play: func(s *cacheScene, c *sceneClient) bool {
		c.transmit(s.history.Send(s.w.Now(), c.session, "DEL", s.key), "DEL", s.key)
		release := s.delayNext(func(q query) bool { return q.is("DEL", s.key) })
		s.run(1500 * time.Millisecond)
		release()
		reply := c.receive()
		c.pending[0].Reply(s.w.Now(), reply)
		return fmt.Sprint(reply) == "1"
	}},
	{name: "a lost connection", play: func(s *cacheScene, c *sceneClient) bool {
		defer s.addRule(func(q query) []byte {
			if q.is("SET", s.key) {
				return q.reset()
			}
			return nil
		})()
		return !c.send(s.setKey()...).succeeds()
	}},
}

// losesWrite returns a forgetScene.play in which server a never executes a write. @ stands for the key.
func losesWrite(command string) func(*cacheScene, *sceneClient) bool {
	return func(s *cacheScene, c *sceneClient) bool {
		s.servers[nodeA].Set(0, s.key+"cold", "cold")
		args, sent := strings.Fields(strings.ReplaceAll(command, "@", s.key)), 0
		defer s.addRule(func(q query) []byte {
			if q.is(args[0]) && slices.Contains(q.args, s.key) { // on a server that answers
				sent++
			}
			return nil
		})()
		s.unreachable[nodeA] = true
		ok := c.send(args...).succeeds()
		s.takeAway(nodeA)
		s.bringBack(nodeA)
		_, kept := s.servers[nodeA].Get(0, s.key+"cold")
		s.require("the write is sent once, and a keeps its other keys", sent == 0 && kept)
		return ok
	}
}

// allSucceed waits for all replies, and reports whether none is an error.
func (c *sceneClient) allSucceed() bool {
	ok := true
	for _, call := range slices.Clone(c.pending) {
		c.pending = []*history.Call{call}
		ok = c.succeeds() && ok
	}
	return ok
}

func (f forgetScene) run(fleet bool) func(seed uint64, trace io.Writer) error {
	return func(seed uint64, trace io.Writer) error {
		script, ok := f.script, false
		script.fleet = fleet
		script.play = func(s *cacheScene) {
			for _, p := range s.processes { // which opens the connections, and fills the near caches
				s.read(p)
			}
			ok = f.play(s, s.connect(s.processes[0].address(1)))
			s.settle()
			for _, p := range s.processes {
				s.read(p)
			}
		}
		switch err := script.run(seed, trace, nil); {
		case errors.As(err, new(*history.Fault)):
			return errors.Join(errOlderValue, err)
		case err == nil && !ok:
			return errWrongOutcome
		default:
			return err
		}
	}
}

func TestPlainWriteUnderWayIsForgottenButNeverUndone(t *testing.T) {
	for _, f := range forgetScenes {
		t.Run(f.name, func(t *testing.T) { explore(t, tier.Seeds(1, 100), f.run(false)) })
		t.Run(f.name+" in a fleet", func(t *testing.T) { explore(t, tier.Seeds(1, 100), f.run(true)) })
	}
}

// forgetRun returns the run of one of forgetScenes.
func forgetRun(name string, fleet bool) func(uint64, io.Writer) error {
	return forgetScenes[slices.IndexFunc(forgetScenes, func(f forgetScene) bool { return f.name == name })].run(fleet)
}
