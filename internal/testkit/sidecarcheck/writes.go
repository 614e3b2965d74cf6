package sidecarcheck

import (
	"fmt"
	"slices"
	"time"
)

// This file has the writes of an application to the cache.

// change returns one of the plain writes. pick returns a key with a tag.
func (c *Application) change(now time.Duration, tag string, pick func(tag string) string) ([]string, handler) {
	key, seconds := pick(tag), []int{1, 600, 600, 600}[c.rng.IntN(4)]
	ex, px := fmt.Sprint(seconds), fmt.Sprint(1000*seconds)
	withOthers := func() []string {
		keys := []string{key}
		for _, other := range c.options.Tags {
			if other != tag && c.rng.IntN(3) > 0 {
				keys = append(keys, pick(other))
			}
		}
		return keys
	}
	switch c.rng.IntN(14) {
	case 0:
		return c.delete(key)(now)
	case 1:
		return c.delete(withOthers()...)(now)
	case 2:
		return c.expire(now, "EXPIRE", key, ex)
	case 3:
		return c.expire(now, "PEXPIRE", key, []string{px, "0"}[c.rng.IntN(2)])
	case 4, 5:
		return c.setAll(now, withOthers())
	case 6:
		return c.store(now, isOK, "SETEX", key, ex, c.unique())
	case 7:
		return c.store(now, isOK, "PSETEX", key, px, c.unique())
	case 8:
		return c.store(now, isOK, "SET", key, c.unique(), "EX", ex)
	case 9:
		return c.store(now, isOK, "SET", key, c.unique(), "PX", px)
	}
	return c.set(now, key)
}

func isOK(_ sighting, reply any) bool { return reply == "OK" }

func isInteger(_ sighting, reply any) bool {
	_, is := reply.(int64)
	return is
}

// store is send for a command that gives keys new values.
func (c *Application) store(now time.Duration, take func(sighting, any) bool, command ...string) ([]string, handler) {
	var written []func(time.Duration, any)
	for _, e := range effectsOf(command) {
		written = append(written, c.absences.set(now, e.key, e.value))
	}
	_, handle := c.send(now, command, take)
	return command, func(now time.Duration, reply any) bool {
		for _, f := range written {
			f(now, reply)
		}
		return handle(now, reply)
	}
}

func (c *Application) set(now time.Duration, key string) ([]string, handler) {
	return c.store(now, isOK, "SET", key, c.unique())
}

func (c *Application) setAll(now time.Duration, keys []string) ([]string, handler) {
	command := []string{"MSET"}
	for _, key := range keys {
		command = append(command, key, c.unique())
	}
	return c.store(now, isOK, command...)
}

func (c *Application) setIfMissing(now time.Duration, key string) ([]string, handler) {
	return c.store(now, func(s sighting, reply any) bool {
		c.absences.see(key, s, reply == nil)
		return reply == nil || reply == "OK"
	}, "SET", key, c.unique(), "NX")
}

// expire takes the reply 0 for a miss, so a forgotten expiry must not leave the key behind.
func (c *Application) expire(now time.Duration, name, key, ttl string) ([]string, handler) {
	return c.send(now, []string{name, key, ttl}, func(s sighting, reply any) bool {
		if c.absences.see(key, s, reply == int64(1)); ttl == "0" {
			c.absences.see(key, s, false)
		}
		return isZeroOrOne(s.end, reply)
	})
}

// transaction makes a SET between MULTI and EXEC pending.
func (c *Application) transaction(sent time.Duration) [][]string {
	set := []string{"SET", c.hotKey(c.anyTag()), c.unique()}
	call, written, answered := c.cache.SendAll(sent, c.number, [][]string{set}), c.absences.set(sent, set[1], set[2]), c.ask(set, false)
	is := func(want string) handler { return func(_ time.Duration, reply any) bool { return reply == want } }
	return [][]string{c.expect([]string{"MULTI"}, is("OK")), c.expect(set, is("QUEUED")),
		c.expect([]string{"EXEC"}, func(now time.Duration, reply any) bool {
			call.Reply(now, reply)
			written(now, reply)
			answered(reply)
			replies, _ := reply.([]any)
			return slices.Equal(replies, []any{"OK"})
		})}
}

// coldKeys are written, changed once, and then left to a review. Any other command would enter them into a record, and so hide
// that the change has not.
type coldKeys struct {
	made      int
	unchanged map[string][]string // by tag
}

// coldKeysPerTag bounds the names, and coldBatch is how many keys get their first values together.
const coldKeysPerTag, coldBatch = 64, 4

// changeColdKey first writes new keys if they run out.
func (c *Application) changeColdKey(now time.Duration, tag string) ([]string, handler) {
	cold := &c.cold
	runsOut := func(tag string) bool { return len(cold.unchanged[tag]) < coldBatch }
	if !slices.ContainsFunc(c.options.Tags, runsOut) {
		return c.change(now, tag, func(tag string) (key string) {
			key, cold.unchanged[tag] = cold.unchanged[tag][0], cold.unchanged[tag][1:]
			return key
		})
	}
	if cold.unchanged == nil {
		cold.unchanged = map[string][]string{}
	}
	var keys []string
	for _, tag := range c.options.Tags {
		for len(cold.unchanged[tag]) < 2*coldBatch {
			cold.made++
			keys = append(keys, fmt.Sprint(tag, "cold", cold.made%(coldKeysPerTag*len(c.options.Tags))))
			cold.unchanged[tag] = append(cold.unchanged[tag], keys[len(keys)-1])
		}
	}
	return c.setAll(now, keys)
}
