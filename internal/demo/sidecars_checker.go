package demo

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"
)

// use is what a client does with its sidecars.
type use int

const (
	cacheUse use = iota
	lockUse
	counterUse
	limiterUse
	useCount
)

// sidecarCounts is what the sidecars' clients have seen.
type sidecarCounts struct {
	reads, forgotten, wrong int64
	grants, secondHolders   int64
	numbers, repeated       int64
	scripts, countedTwice   int64
	// failed counts the commands with an error or without a reply, and longestWait is that of the whole run. Both are by use.
	failed      [useCount]int64
	longestWait [useCount]time.Duration
}

func (c sidecarCounts) violations() int64 {
	return c.wrong + c.secondHolders + c.repeated + c.countedTwice
}

// failures leaves out scripts, because Ringmain cannot repeat one that is under way when its server fails.
func (c sidecarCounts) failures() int64 {
	return c.failed[cacheUse] + c.failed[lockUse] + c.failed[counterUse]
}

func (c sidecarCounts) brief() string {
	return fmt.Sprintf("%s reads, %s locks, %s numbers, %s wrong", number(c.reads), number(c.grants), number(c.numbers), number(c.violations()))
}

// verdict returns an error if Ringmain has broken a promise.
func (c sidecarCounts) verdict() error {
	if c.violations() == 0 {
		return nil
	}
	return errors.New("the check has failed.\nUnless you have changed the demo's keys yourself, this is a bug: please report it")
}

// sidecarChecker judges the replies to the clients of two sidecars, which it numbers 0 and 1. Any goroutine may call its methods.
type sidecarChecker struct {
	mu     sync.Mutex
	seen   sidecarCounts
	pauses [useCount]time.Duration // the longest since takePauses
	// heldUntil is how long each client may rely on the lock, or zero.
	heldUntil [2]time.Time
	// highest is the largest number drawn so far, and floor what that was at each client's last request.
	highest int64
	floor   [2]int64
	// overlapping has the numbers that the other client has drawn since each client's last request.
	overlapping [2][]int64
}

// read judges the reply to a GET, which is a string or nil. The caller owns k.
func (c *sidecarChecker) read(k *key, reply any) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.seen.reads++
	switch {
	case reply == nil && k.known > 0:
		c.seen.forgotten++
	case reply != nil && k.check(reply) != correct:
		c.seen.wrong++
	}
}

// granted notes that a client has got the lock, for which it asked at the given time.
func (c *sidecarChecker) granted(client int, asked time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.seen.grants++
	c.heldUntil[client] = asked.Add(lockTTL)
	if now := time.Now(); now.Before(c.heldUntil[0]) && now.Before(c.heldUntil[1]) {
		c.seen.secondHolders++
	}
}

// releasing must be called before a client sends its release.
func (c *sidecarChecker) releasing(client int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.heldUntil[client] = time.Time{}
}

// drawing must be called before a client sends an INCR.
func (c *sidecarChecker) drawing(client int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.floor[client], c.overlapping[client] = c.highest, nil
}

// drawn judges the reply to an INCR: it must exceed all earlier numbers, and differ from the concurrent ones.
func (c *sidecarChecker) drawn(client int, n int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.seen.numbers++
	if n <= c.floor[client] || slices.Contains(c.overlapping[client], n) {
		c.seen.repeated++
	}
	c.highest = max(c.highest, n)
	c.overlapping[1-client] = append(c.overlapping[1-client], n)
}

// limited judges the count that the rate limiter has returned for a key, after so many calls.
func (c *sidecarChecker) limited(count, calls int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.seen.scripts++
	if count > calls {
		c.seen.countedTwice++
	}
}

// failed notes an attempt without a reply, or with an error.
func (c *sidecarChecker) failed(u use) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.seen.failed[u]++
}

// answered notes how long a command has taken, with all its failed attempts.
func (c *sidecarChecker) answered(u use, took time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.pauses[u] = max(c.pauses[u], took)
	c.seen.longestWait[u] = max(c.seen.longestWait[u], took)
}

// takePauses returns the longest pauses that have ended since the last call.
func (c *sidecarChecker) takePauses() (longest [useCount]time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	longest, c.pauses = c.pauses, longest
	return longest
}

func (c *sidecarChecker) counts() sidecarCounts {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.seen
}
