package simredis

import (
	"bytes"
	"slices"
)

// transaction has the commands that the client has sent since MULTI.
type transaction struct {
	queue  []queued
	failed bool // whether a command was refused, so that EXEC must return an error
}

type queued struct {
	cmd  command
	args [][]byte
}

// add queues a command. It copies the arguments, because they are only valid until the command was handled.
func (t *transaction) add(cmd command, args [][]byte) {
	own := make([][]byte, len(args))
	for i, a := range args {
		own[i] = bytes.Clone(a)
	}
	t.queue = append(t.queue, queued{cmd, own})
}

// writes reports whether there is a transaction, and one of its commands writes.
func (t *transaction) writes() bool {
	return t != nil && slices.ContainsFunc(t.queue, func(q queued) bool { return q.cmd.writes })
}

func runMulti(c *client, _ [][]byte) {
	if c.multi != nil {
		c.fail("ERR MULTI calls can not be nested")
		return
	}
	c.multi = &transaction{}
	c.ok()
}

func runDiscard(c *client, _ [][]byte) {
	if c.multi == nil {
		c.fail("ERR DISCARD without MULTI")
		return
	}
	c.multi = nil
	c.unwatch()
	c.ok()
}

func runExec(c *client, _ [][]byte) {
	t := c.multi
	if t == nil {
		c.fail("ERR EXEC without MULTI")
		return
	}
	for p := range c.watched {
		c.s.lookup(p) // removes the key if it has expired; this counts as a change
	}
	dirty := c.dirty
	c.unwatch()
	switch {
	case t.failed:
		c.fail("EXECABORT Transaction discarded because of previous errors.")
	case dirty:
		c.nullArray()
	default:
		c.array(len(t.queue))
		c.atomic = true
		for _, q := range t.queue {
			if !c.call(q.cmd, q.args) {
				break
			}
		}
		c.atomic = false
	}
	c.multi = nil
}

func runWatch(c *client, args [][]byte) {
	if c.multi != nil {
		c.fail("ERR WATCH inside MULTI is not allowed")
		return
	}
	for _, key := range args[1:] {
		c.lookup(key) // removes the key if it has expired already, so that its removal does not count as a change after WATCH
		if c.watched == nil {
			c.watched = map[place]bool{}
		}
		c.watched[place{c.db, string(key)}] = true
	}
	c.ok()
}

func runUnwatch(c *client, _ [][]byte) {
	c.unwatch()
	c.ok()
}

func (c *client) unwatch() { c.watched, c.dirty = nil, false }
