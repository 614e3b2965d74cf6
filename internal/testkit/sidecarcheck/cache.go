package sidecarcheck

import (
	"fmt"
	"slices"
	"time"
)

// This file has what an application does with the cache.

const (
	// deleteIfScript returns whether its key has existed.
	deleteIfScript = `if redis.call("exists",KEYS[1]) == 1 then return redis.call("del",KEYS[1]) end return 0`
	readScript     = `return redis.call("get",KEYS[1])`
	// undeclaredScript reads a key that it does not declare.
	undeclaredScript = `return redis.call("get",ARGV[1])`
)

// request returns a command that is sent now, and the handler of its reply.
type request func(now time.Duration) ([]string, handler)

func (c *Application) useCache(now time.Duration) ([]string, handler) {
	if next := c.sequel; next != nil {
		c.sequel = nil
		return next(now)
	}
	tag := c.anyTag()
	if c.own == "" { // other applications never name it, so a search can be the only one to see it missing
		c.own = fmt.Sprint(tag, "own", c.number)
		return c.set(now, c.own)
	}
	if c.searches && c.rng.IntN(12) == 0 {
		return c.search(now, tag)
	}
	changed, read := c.hotKey(tag), c.anyKey(tag)
	switch kind := c.rng.IntN(40); {
	case kind >= 9 || c.isPlain:
		return c.usePlainly(now, tag)
	case kind < 2:
		return c.deleteIfExists(now, changed)
	case kind < 4 && c.options.NoCacheScripts: // a GET instead
	case kind < 3:
		return c.deleteByScript(now, changed)
	case kind < 4:
		return c.get(now, read, "EVAL", readScript, "1", read)
	case kind < 5: // not RANDOMKEY: the proxy picks its server at random, not by the seed
		return c.send(now, []string{"DBSIZE"}, func(sighting, any) bool { return true })
	case kind < 6:
		read = c.own
	case kind < 8:
		return c.setIfMissing(now, changed)
	default:
		return c.send(now, []string{"INCR", fmt.Sprint(tag, "number", c.number)}, isInteger)
	}
	return c.get(now, read, "GET", read)
}

// usePlainly returns a command that needs no earlier reply, and that a failing server must not fail.
func (c *Application) usePlainly(now time.Duration, tag string) ([]string, handler) {
	switch kind := c.rng.IntN(16); {
	case kind < 4:
		return c.change(now, tag, c.hotKey)
	case kind < 8:
		return c.changeColdKey(now, tag)
	case kind < 10:
		return c.getAll(now, c.anyKey(tag), c.anyKey(c.anyTag()))
	}
	key := c.anyKey(tag)
	return c.get(now, key, "GET", key)
}

func (c *Application) anyTag() string { return c.options.Tags[c.rng.IntN(len(c.options.Tags))] }

func (c *Application) anyKey(tag string) string { return fmt.Sprint(tag, c.rng.IntN(cacheKeysPerTag)) }

func (c *Application) hotKey(tag string) string { return fmt.Sprint(tag, c.skewed(cacheKeysPerTag)) }

// send enters a command into the history. take gets a reply that is no error, and returns what a handler does.
func (c *Application) send(sent time.Duration, command []string, take func(s sighting, reply any) (valid bool)) ([]string, handler) {
	call, answered := c.cache.Send(sent, c.number, command...), c.ask(command, isPlainWrite(command))
	return command, func(now time.Duration, reply any) bool {
		call.Reply(now, reply)
		answered(reply)
		return errorCode(reply) != "" || take(sighting{command: command, start: sent, end: now}, reply)
	}
}

// seeValue is see for a reply like that to GET. It returns false for any other.
func (c *Application) seeValue(key string, s sighting, reply any) (valid bool) {
	value, exists := reply.(string)
	if s.value = value; exists {
		c.counts.Hits++
	} else {
		c.counts.Misses++
	}
	c.absences.see(key, s, exists)
	return exists || reply == nil
}

func (c *Application) get(now time.Duration, key string, command ...string) ([]string, handler) {
	return c.send(now, command, func(s sighting, reply any) bool { return c.seeValue(key, s, reply) })
}

func (c *Application) getAll(now time.Duration, keys ...string) ([]string, handler) {
	return c.send(now, append([]string{"MGET"}, keys...), func(s sighting, reply any) bool {
		values, _ := reply.([]any)
		valid := len(values) == len(keys)
		for i := 0; valid && i < len(keys); i++ {
			valid = c.seeValue(keys[i], s, values[i])
		}
		return valid
	})
}

func (c *Application) delete(keys ...string) request {
	return func(now time.Duration) ([]string, handler) {
		name := []string{"DEL", unlink}[c.rng.IntN(2)]
		return c.send(now, append([]string{name}, keys...), func(_ sighting, reply any) bool {
			n, valid := reply.(int64)
			return valid && n >= 0 && n <= int64(len(keys))
		})
	}
}

func (c *Application) deleteIfExists(now time.Duration, key string) ([]string, handler) {
	return c.send(now, []string{"EXISTS", key}, func(s sighting, reply any) bool {
		if c.absences.see(key, s, reply == int64(1)); reply == int64(1) {
			c.sequel = c.delete(key)
		}
		return isZeroOrOne(s.end, reply)
	})
}

func (c *Application) deleteByScript(now time.Duration, key string) ([]string, handler) {
	return c.send(now, []string{"EVAL", deleteIfScript, "1", key}, func(s sighting, reply any) bool {
		if reply == int64(1) {
			c.absences.see(key, s, true)
		}
		c.absences.see(key, s, false)
		return isZeroOrOne(s.end, reply)
	})
}

// search looks for the keys with a tag or for all, or reads one without declaring it.
func (c *Application) search(now time.Duration, tag string) ([]string, handler) {
	l := &listing{prefix: []string{tag, "{"}[c.rng.IntN(2)], start: now, listed: map[string]bool{}}
	switch c.rng.IntN(5) {
	case 0:
		keys := append(c.absences.withPrefix(tag), c.anyKey(tag))
		key := keys[c.rng.IntN(len(keys))]
		return c.get(now, key, "EVAL", undeclaredScript, "1", tag+"declared", key)
	case 1, 2:
		return c.send(now, []string{"KEYS", l.prefix + "*"}, func(s sighting, reply any) bool { return c.takePage(l, s, reply, true) })
	}
	return c.scan(l, "0")(now)
}

// listing is a KEYS, or a whole iteration of SCAN.
type listing struct {
	prefix string
	start  time.Duration
	listed map[string]bool
}

// scan asks for a page until it gets it, so that iterations span outages.
func (c *Application) scan(l *listing, cursor string) request {
	return func(now time.Duration) ([]string, handler) {
		c.sequel = c.scan(l, cursor)
		return c.send(now, []string{"SCAN", cursor, "MATCH", l.prefix + "*"}, func(s sighting, reply any) bool {
			page, _ := reply.([]any)
			if len(page) != 2 {
				return false
			}
			next, _ := page[0].(string)
			c.sequel = c.scan(l, next)
			return c.takePage(l, s, page[1], next == "0")
		})
	}
}

// takePage takes a list of keys. After the last one, all others count as missing, and some applications delete what they have found.
func (c *Application) takePage(l *listing, s sighting, reply any, isLast bool) (valid bool) {
	names, valid := reply.([]any)
	for _, name := range names {
		key, _ := name.(string)
		l.listed[key] = true
		c.absences.see(key, s, true)
	}
	if !isLast {
		return valid
	}
	c.counts.Searches++
	s.start, c.sequel = l.start, nil
	keys := c.absences.withPrefix(l.prefix) // those of probes must stay
	for _, key := range keys {
		if !l.listed[key] {
			c.absences.see(key, s, false)
		}
	}
	if keys = slices.DeleteFunc(keys, func(key string) bool { return !l.listed[key] }); len(keys) > 0 && c.rng.IntN(3) == 0 {
		c.sequel = c.delete(keys...)
	}
	return valid
}
