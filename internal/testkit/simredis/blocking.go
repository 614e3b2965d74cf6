package simredis

import (
	"bytes"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"ringmain/internal/ioloop"
)

// wait describes a blocked client. The client waits until there is a list at one of the keys.
type wait struct {
	keys  [][]byte
	timer ioloop.Timer     // for the timeout, or nil if there is none
	serve func(key []byte) // executes the blocked command, as soon as there is a list at key
}

// blockingPop returns the implementation of BLPOP or BRPOP.
func blockingPop(at listEnd) func(*client, [][]byte) {
	return func(c *client, args [][]byte) {
		timeout, fault := waitTime(args[len(args)-1])
		if fault != "" {
			c.fail(fault)
			return
		}
		serve := func(key []byte) {
			element := c.takeElement(key, c.lookup(key), at)
			c.array(2)
			c.text(string(key))
			c.text(string(element))
			c.changed(key)
		}
		keys := args[1 : len(args)-1]
		for _, key := range keys {
			switch v, ok := c.lookupList(key); {
			case !ok:
				return
			case v != nil:
				serve(key)
				return
			}
		}
		if c.atomic {
			c.nullArray()
			return
		}
		c.wait(timeout, keys, serve)
	}
}

func runBLMove(c *client, args [][]byte) {
	from, ok1 := endOf(args[3])
	to, ok2 := endOf(args[4])
	if !ok1 || !ok2 {
		c.fail(errSyntax)
		return
	}
	c.blockingMove(args[1], args[2], from, to, args[5])
}

func runBRPopLPush(c *client, args [][]byte) {
	c.blockingMove(args[1], args[2], right, left, args[3])
}

// blockingMove executes BLMOVE or BRPOPLPUSH. If the list source does not exist, the client waits for it.
func (c *client) blockingMove(source, target []byte, from, to listEnd, seconds []byte) {
	timeout, fault := waitTime(seconds)
	if fault != "" {
		c.fail(fault)
		return
	}
	if c.lookup(source) != nil || c.atomic {
		c.move(source, target, from, to)
		return
	}
	target = bytes.Clone(target)
	c.wait(timeout, [][]byte{source}, func(source []byte) { c.move(source, target, from, to) })
}

// waitTime parses the timeout of a blocking command. 0 means that there is no timeout. The second result is an error text or "".
func waitTime(word []byte) (time.Duration, string) {
	seconds, err := strconv.ParseFloat(string(word), 64)
	switch {
	case err != nil || math.IsNaN(seconds):
		return 0, "ERR timeout is not a float or out of range"
	case seconds < 0 || seconds*1000 > math.MaxInt64: // Redis returns the same error for numbers that are too large, because they overflow
		return 0, "ERR timeout is negative"
	}
	return time.Duration(seconds * float64(time.Second)), ""
}

// wait blocks the client, so that no more of its commands are executed for now. As soon as there is a list at one of the
// keys, the server calls serve(key) to execute the blocked command. The wait also ends when the timeout has passed. If the
// timeout is 0, there is no limit.
func (c *client) wait(timeout time.Duration, keys [][]byte, serve func([]byte)) {
	c.waits = &wait{serve: serve}
	for _, key := range keys {
		c.waits.keys = append(c.waits.keys, bytes.Clone(key))
	}
	if timeout > 0 {
		c.waits.timer = c.s.loop.After(timeout, func() { c.unblock(c.nullArray) })
	}
	c.s.waiting = append(c.s.waiting, c)
}

// stopWaiting removes the client from the list of blocked clients.
func (c *client) stopWaiting() {
	if c.waits == nil {
		return
	}
	if c.waits.timer != nil {
		c.waits.timer.Stop()
	}
	c.waits = nil
	c.s.waiting = slices.DeleteFunc(c.s.waiting, func(other *client) bool { return other == c })
}

// unblock ends the wait of a blocked client. sendReply sends the reply to the blocked command. Then the server executes the
// commands that the client has sent in the meantime.
func (c *client) unblock(sendReply func()) {
	c.stopWaiting()
	sendReply()
	c.nextReply()
	c.conn.Resume()
}

// serveBlocked executes the commands of clients that wait for the lists in s.ready, in the order in which the clients began to
// wait.
func (s *Server) serveBlocked() {
	for len(s.ready) > 0 {
		p := s.ready[0]
		s.ready = s.ready[1:]
		for _, c := range slices.Clone(s.waiting) {
			v := s.lookup(p)
			if v == nil || !v.isList {
				break
			}
			i := slices.IndexFunc(c.waits.keys, func(key []byte) bool { return string(key) == p.key })
			if c.db == p.db && i >= 0 {
				key, serve := c.waits.keys[i], c.waits.serve
				c.unblock(func() { serve(key) })
				c.pushDeferred()
			}
		}
	}
}

// runClientUnblock implements CLIENT UNBLOCK id [TIMEOUT|ERROR].
func runClientUnblock(c *client, args [][]byte) {
	byError := false
	if len(args) > 4 {
		c.failSubcommand(args)
		return
	}
	if len(args) == 4 {
		switch strings.ToLower(string(args[3])) {
		case "timeout":
		case "error":
			byError = true
		default:
			c.fail("ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR")
			return
		}
	}
	id, ok := integer(args[2])
	if !ok {
		c.fail(errInteger)
		return
	}
	for _, other := range c.s.waiting {
		if other.id != id {
			continue
		}
		if byError {
			other.unblock(func() { other.fail("UNBLOCKED client unblocked via CLIENT UNBLOCK") })
		} else {
			other.unblock(other.nullArray)
		}
		c.integer(1)
		return
	}
	c.integer(0)
}
