package simtest

import (
	"fmt"
	"io"
	"testing"
	"time"

	"ringmain/resp"
)

// cacher is a client that caches the values that it reads, and drops those that CLIENT TRACKING reports as changed.
type cacher struct {
	*client
	mode   []string // further arguments of CLIENT TRACKING
	steps  [][]string
	reads  int // still to do
	cached map[string]string
}

func newCacher(s *scene, number int, mode ...string) *cacher {
	c := &cacher{mode: mode, reads: 60, cached: map[string]string{}}
	c.client = &client{s: s, address: proxyAddress(number % len(s.loops)), greeting: []string{"HELLO", "3"},
		think: func() time.Duration { return s.between(0, 3*time.Millisecond) }, next: c.step, done: c.take, pushed: c.invalidate}
	c.steps = [][]string{append([]string{"CLIENT", "TRACKING", "ON"}, mode...)}
	return c
}

// step returns the next command. At the end, the client stays connected.
func (c *cacher) step() []string {
	if len(c.steps) == 0 {
		if c.reads == 0 {
			return []string{"PING"}
		}
		c.reads--
		rng := c.s.w.Rand()
		if c.mode != nil && c.mode[0] == "OPTIN" {
			c.steps = append(c.steps, []string{"CLIENT", "CACHING", "YES"})
		}
		c.steps = append(c.steps, []string{"GET", keyOf(0, hashTags[rng.IntN(len(hashTags))], rng.IntN(4))})
	}
	args := c.steps[0]
	c.steps = c.steps[1:]
	return args
}

func (c *cacher) take(args []string, reply []byte) {
	switch {
	case len(reply) == 0 || reply[0] == '-':
		c.fault = fmt.Errorf("%q returns %q", args, reply)
	case args[0] == "GET":
		text, _ := resp.Bulk(reply)
		c.cached[args[1]] = string(text)
	}
}

// invalidate is called with each push.
func (c *cacher) invalidate(push []byte) {
	_, rest, _ := resp.Array(push)
	_, list, _ := resp.Element(rest)
	n, keys, ok := resp.Array(list)
	if !ok {
		clear(c.cached)
		return
	}
	for range n {
		element, after, _ := resp.Element(keys)
		key, _ := resp.Bulk(element)
		delete(c.cached, string(key))
		keys = after
	}
}

// newChanger returns a client that creates, changes and deletes the keys of the cachers.
func newChanger(s *scene, number int) *client {
	left := 120
	c := &client{s: s, address: proxyAddress(number % len(s.loops)), think: func() time.Duration { return s.between(0, 3*time.Millisecond) }}
	c.next = func() []string {
		if left--; left < 0 {
			return nil
		}
		rng := s.w.Rand()
		key := keyOf(0, hashTags[rng.IntN(len(hashTags))], rng.IntN(4))
		if rng.IntN(2) == 0 {
			return []string{"DEL", key}
		}
		return []string{"SET", key, fmt.Sprint(number, ".", left)}
	}
	c.done = func(args []string, reply []byte) {
		if len(reply) == 0 || reply[0] == '-' {
			c.fault = fmt.Errorf("%q returns %q", args, reply)
		}
	}
	return c
}

// cacheInCluster runs clients that cache values while others change them and hash slots move.
func cacheInCluster(seed uint64, trace io.Writer) error {
	s := newScene(seed, trace, options{servers: 3, loops: 1 + int(seed%2), cluster: true, dedicated: 16})
	s.nodes.pace, s.nodes.rest = 3*time.Millisecond, 10*time.Millisecond
	s.nodes.onlyMoves = true // a proxy closes its connections to former primaries, and clients then drop all cached values
	cachers := []*cacher{newCacher(s, 0), newCacher(s, 1, "OPTIN"), newCacher(s, 2, "BCAST")}
	for _, c := range cachers {
		c.start()
	}
	changers := []*client{newChanger(s, 1), newChanger(s, 2)}
	for _, c := range changers {
		c.start()
	}
	s.nodes.reshard()
	if !s.w.RunUntil(allEnded(changers), time.Minute) {
		return fmt.Errorf("after a minute, clients still wait for a reply")
	}
	s.nodes.stopped = true
	s.run(time.Second)
	s.nodes.sendMapSoon() // the proxy asks for the owners from time to time
	s.run(time.Second)
	for _, c := range changers {
		if c.fault != nil {
			return c.fault
		}
	}
	for _, c := range cachers {
		if c.fault != nil {
			return c.fault
		}
		for key, value := range c.cached {
			if stored := s.nodes.stored(key); value != stored {
				return fmt.Errorf("client with mode %v has cached %s as %q, but it is %q", c.mode, key, value, stored)
			}
		}
	}
	return nil
}

func TestClientsOfAClusterNeverKeepOldValuesWhileHashSlotsMove(t *testing.T) {
	explore(t, costlySeeds(150, 20_000), cacheInCluster)
}
