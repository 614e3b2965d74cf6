package lock

import (
	"fmt"
	"time"
)

// checker tracks what clients believe, in simulated time. It reports if two clients hold a lock at once, and
// fencing numbers that do not grow.
type checker struct {
	w     *world
	locks map[string]*lockState
	found []string
	// Totals, to check that a test did enough.
	grants, fenced, extended int
}

// lockState is the checker's state of one lock.
type lockState struct {
	holds []*claim // the valid ones, and some that have ended
	// highest is each client's largest fencing number.
	highest map[*client]int64
}

// claim is a client's assumption that it holds a lock until a certain time.
type claim struct {
	c     *client
	key   string
	until time.Duration
	// fence is the latest fencing number, or 0. before is the largest number that other clients had when the lock
	// was taken.
	fence, before int64
}

func (taken *claim) valid(now time.Duration) bool { return now < taken.until }

func (k *checker) lock(key string) *lockState {
	l := k.locks[key]
	if l == nil {
		l = &lockState{highest: map[*client]int64{}}
		k.locks[key] = l
	}
	return l
}

// granted records that a client relies on a lock until the given time. It reports an error if another client holds the
// lock.
func (k *checker) granted(c *client, key string, until time.Duration) *claim {
	l, taken := k.lock(key), &claim{c: c, key: key, until: until}
	stillValid := l.holds[:0]
	for _, other := range l.holds {
		if !other.valid(k.w.now) {
			continue
		}
		stillValid = append(stillValid, other)
		if other.c != c && taken.valid(k.w.now) {
			k.fail("%s: client %d has the lock for another %v, and client %d gets it", key, other.c.index, other.until-k.w.now, c.index)
		}
	}
	l.holds = append(stillValid, taken)
	for other, n := range l.highest {
		if other != c {
			taken.before = max(taken.before, n)
		}
	}
	k.grants++
	return taken
}

// numbered records a fencing number for a lock. It reports an error if an earlier holder had the same number or a
// larger one.
func (k *checker) numbered(taken *claim, n int64) {
	if !taken.valid(k.w.now) {
		return
	}
	if n <= taken.before {
		k.fail("%s: client %d has the number %d, another one has had %d before", taken.key, taken.c.index, n, taken.before)
	}
	l := k.lock(taken.key)
	l.highest[taken.c] = max(l.highest[taken.c], n)
	taken.fence = n
	k.fenced++
}

func (k *checker) fail(format string, args ...any) {
	k.found = append(k.found, fmt.Sprintf("%v: ", k.w.now)+fmt.Sprintf(format, args...))
}
