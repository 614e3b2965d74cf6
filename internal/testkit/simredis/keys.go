package simredis

import (
	"math"
	"strings"
	"time"
)

func runDel(c *client, args [][]byte) {
	n := int64(0)
	for _, key := range args[1:] {
		if c.lookup(key) != nil {
			c.remove(key)
			n++
		}
	}
	c.integer(n)
}

func runExists(c *client, args [][]byte) {
	n := int64(0)
	for _, key := range args[1:] {
		if c.lookup(key) != nil {
			n++
		}
	}
	c.integer(n)
}

func runType(c *client, args [][]byte) {
	if v := c.lookup(args[1]); v != nil {
		c.simple(v.kind())
	} else {
		c.simple("none")
	}
}

// expire returns the implementation of EXPIRE, PEXPIRE or PEXPIREAT.
func expire(name string) func(*client, [][]byte) {
	unit := time.Second
	if name != "expire" {
		unit = time.Millisecond
	}
	return func(c *client, args [][]byte) {
		n, ok := integer(args[2])
		v := c.lookup(args[1])
		switch {
		case !ok:
			c.fail(errInteger)
		case n > math.MaxInt64/int64(unit) || n < math.MinInt64/int64(unit):
			c.fail("ERR invalid expire time in '" + name + "' command")
		case v == nil:
			c.integer(0)
		default:
			v.expires = c.s.now().Add(time.Duration(n) * unit)
			if name == "pexpireat" {
				v.expires = time.UnixMilli(n)
			}
			if v.expires.After(c.s.now()) {
				c.changed(args[1])
			} else {
				c.remove(args[1])
			}
			c.integer(1)
		}
	}
}

// ttl returns the implementation of TTL or PTTL.
func ttl(name string) func(*client, [][]byte) {
	return func(c *client, args [][]byte) {
		v := c.lookup(args[1])
		switch {
		case v == nil:
			c.integer(-2)
		case v.expires.IsZero():
			c.integer(-1)
		default:
			ms := v.expires.Sub(c.s.now()).Milliseconds()
			if name == "ttl" {
				ms = (ms + 500) / 1000
			}
			c.integer(ms)
		}
	}
}

func runPersist(c *client, args [][]byte) {
	v := c.lookup(args[1])
	if v == nil || v.expires.IsZero() {
		c.integer(0)
		return
	}
	v.expires = time.Time{}
	c.changed(args[1])
	c.integer(1)
}

func runDBSize(c *client, _ [][]byte) { c.integer(int64(c.s.Len(c.db))) }

// validFlush reports whether the options of FLUSHDB or FLUSHALL are valid. ASYNC and SYNC have no effect in the model.
func validFlush(args [][]byte) bool {
	if len(args) == 1 {
		return true
	}
	word := strings.ToLower(string(args[1]))
	return len(args) == 2 && (word == "async" || word == "sync")
}

func runFlushDB(c *client, args [][]byte) {
	if !validFlush(args) {
		c.fail(errSyntax)
		return
	}
	c.s.flush(c.db)
	c.s.invalidateAll(c)
	c.ok()
}

func runFlushAll(c *client, args [][]byte) {
	if !validFlush(args) {
		c.fail(errSyntax)
		return
	}
	for db := range c.s.dbs {
		c.s.flush(db)
	}
	c.s.invalidateAll(c)
	c.ok()
}

func runMove(c *client, args [][]byte) {
	db, valid := integer(args[2])
	v, target := c.lookup(args[1]), place{int(db), string(args[1])}
	switch {
	case !valid || db < 0 || db >= databases:
		c.fail("ERR DB index is out of range")
	case target.db == c.db:
		c.fail("ERR source and destination objects are the same")
	case v == nil || c.s.lookup(target) != nil:
		c.integer(0)
	default:
		c.remove(args[1])
		c.s.database(target.db)[target.key] = v
		c.s.changed(c, target)
		c.integer(1)
	}
}
