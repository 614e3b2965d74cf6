package sidecarcheck

import (
	"fmt"
	"math/rand/v2"
	"time"

	"ringmain/internal/testkit/lockcheck"
)

// The numbers of keys in a database. The first ones are contended. The last ones change so rarely that a loss has time to show.
const cacheKeysPerTag, lockKeys, counterKeys = 3, 3, 6

// releaseScript is that of the documentation of Redis.
const releaseScript = `if redis.call("get",KEYS[1]) == ARGV[1] then return redis.call("del",KEYS[1]) else return 0 end`

// Work is what an application does.
type Work int

// With a connection for each, a hanging cache does not slow down the load on the quorum.
const (
	Caching Work = iota
	LockingAndCounting
)

// Application is a Client that never finishes.
type Application struct {
	*Audit
	*database
	work   Work
	number int
	rng    *rand.Rand
	values int
	held   *heldLock // or nil
	own    string    // a key of the cache that only this application names
	sequel request   // the next step of what it does with the cache, or nil

	pending []exchange // the oldest first
}

// exchange is a command, and the handler of its reply.
type exchange struct {
	command []string
	handle  handler
}

// handler takes a reply, which may be an error. It returns false if it is another reply that the command cannot have.
type handler func(now time.Duration, reply any) (valid bool)

type heldLock struct {
	*lockcheck.Hold
	key, token string
	ttl        time.Duration
}

// NewApplication returns a client that never finishes. Each of its connections must first select the database.
func (a *Audit) NewApplication(database int, work Work) *Application {
	number := a.newClient()
	return &Application{Audit: a, database: a.databases[database], work: work, number: number, rng: rand.New(rand.NewPCG(a.options.Seed, uint64(number)))}
}

// Next implements Client.
func (c *Application) Next(now time.Duration) []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.work != LockingAndCounting:
		return c.expect(c.useCache(now))
	case c.rng.IntN(5) < 2:
		return c.expect(c.increment())
	case c.held == nil:
		return c.expect(c.takeLock(now))
	case c.rng.IntN(3) == 0:
		return c.expect(c.extendLock(now))
	}
	return c.expect(c.releaseLock(now))
}

// Behind may be called after Next. It returns the commands, if any, that follow in the same pipeline. Done takes their replies in order.
func (c *Application) Behind(now time.Duration) (commands [][]string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.work == LockingAndCounting || c.rng.IntN(5) > 0 {
		return nil
	}
	for range 1 + c.rng.IntN(4) {
		if c.rng.IntN(8) == 0 && !c.isPlain {
			commands = append(commands, c.transaction(now)...)
		} else {
			commands = append(commands, c.expect(c.usePlainly(now, c.anyTag())))
		}
	}
	return commands
}

// expect makes a command pending, and returns it.
func (c *Application) expect(command []string, handle handler) []string {
	c.pending = append(c.pending, exchange{command, handle})
	return command
}

// Done implements Client.
func (c *Application) Done(now time.Duration, reply any) {
	c.mu.Lock()
	defer c.mu.Unlock()
	first := c.pending[0]
	c.pending = c.pending[1:]
	valid := first.handle(now, reply)
	if code := errorCode(reply); code != "" {
		if reply != ErrLost {
			c.counts.Errors++
		}
		valid = c.mayFailWith(first.command, code)
	}
	if !valid {
		c.reject(first.command, reply)
	}
}

func (c *Application) mayFailWith(command []string, code string) bool {
	switch code {
	case "OOM":
		return c.work != LockingAndCounting && c.allowed[ServerIsFull]
	case "UNCERTAIN":
		return true
	case "NOQUORUM":
		return c.work == LockingAndCounting
	case "CLUSTERDOWN", "LOADING":
		return c.work != LockingAndCounting
	case "EXECABORT":
		return command[0] == "EXEC"
	}
	return false
}

// skewed returns a number below n. Each is three times as likely as the next.
func (c *Application) skewed(n int) (i int) {
	for i < n-1 && c.rng.IntN(3) == 0 {
		i++
	}
	return i
}

// unique returns a new text each time.
func (c *Application) unique() string {
	c.values++
	return fmt.Sprint("v", c.number, ".", c.values)
}

func (c *Application) increment() ([]string, handler) {
	i := c.skewed(counterKeys)
	key := fmt.Sprint("counter:", i)
	record := c.counters[i].send(key)
	return []string{"INCR", key}, func(now time.Duration, reply any) bool {
		record(now, reply)
		_, counted := reply.(int64)
		if counted {
			c.counts.Numbers++
		}
		return counted
	}
}

// takeLock leaves some locks to their TTL, but never the first, so that this one changes hands often.
func (c *Application) takeLock(sent time.Duration) ([]string, handler) {
	l := &heldLock{key: fmt.Sprint("lock:", c.rng.IntN(lockKeys)), token: c.unique(), ttl: c.options.MaxTTL >> c.skewed(2)}
	command := []string{"SET", l.key, l.token, "NX", "PX", milliseconds(l.ttl)}
	if c.rng.IntN(3) == 0 {
		command = []string{"RINGMAIN.LOCK", l.key, l.token, "PX", milliseconds(l.ttl)}
	}
	return command, func(now time.Duration, reply any) bool {
		granted, denied, fence := reply == "OK", reply == nil, int64(0)
		if list, _ := reply.([]any); len(list) == 3 {
			fence, _ = list[1].(int64)
			granted, denied = list[0] == int64(1) && fence > 0, list[0] == int64(0)
		}
		if denied {
			c.counts.Denials++
		}
		if !granted {
			return denied
		}
		c.counts.Grants++
		l.Hold = c.locks.Granted(l.key, l.token, sent, now, l.ttl)
		if now < l.Until() { // a later reply may have been overtaken by that of the next holder
			l.SetFence(fence)
		}
		if l.key == "lock:0" || c.rng.IntN(3) > 0 {
			c.held = l
		}
		return true
	}
}

// extendLock goes on holding the lock for its earlier TTL if the extension fails.
func (c *Application) extendLock(sent time.Duration) ([]string, handler) {
	l := c.held
	return []string{"RINGMAIN.EXTEND", l.key, l.token, "PX", milliseconds(l.ttl)}, func(now time.Duration, reply any) bool {
		if reply == int64(1) {
			l.Extended(sent, now, l.ttl)
		}
		return isZeroOrOne(now, reply)
	}
}

func (c *Application) releaseLock(now time.Duration) ([]string, handler) {
	l := c.held
	c.held = nil
	l.Ended(now)
	return []string{"EVAL", releaseScript, "1", l.key, l.token}, isZeroOrOne
}

func isZeroOrOne(_ time.Duration, reply any) bool { return reply == int64(0) || reply == int64(1) }

func milliseconds(d time.Duration) string { return fmt.Sprint(d.Milliseconds()) }
