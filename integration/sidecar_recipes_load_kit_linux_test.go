package integration

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// recipeLoad has two applications, which share cached values, locks and a counter. It fails the test for an old value, a second holder,
// a number that comes twice, and any error that is not tolerated at the time.
type recipeLoad struct {
	t            *testing.T
	applications [2]*recipeApplication
	// values has the latest versions of each cached key. Its lock is held during a command on that key.
	values [60]struct {
		sync.Mutex
		sent, acknowledged int
	}
	holders [20]atomic.Int32
	// noLocks and noCounting stop these jobs.
	noLocks, noCounting atomic.Bool
	// rounds counts the rounds of all jobs, and hits, grants and numbers those that have succeeded.
	rounds, hits, grants, numbers atomic.Int64

	mu        sync.Mutex
	step      string
	tolerated *regexp.Regexp // matches "JOB: ERROR", with the jobs cache, lock and counter; nil tolerates none
	failures  map[string]int // by step and error
	given     map[int64]bool
}

type recipeApplication struct {
	leaving atomic.Bool
	jobs    sync.WaitGroup
}

func newRecipeLoad(t *testing.T) *recipeLoad {
	return &recipeLoad{t: t, failures: map[string]int{}, given: map[int64]bool{}}
}

// report fails the test for each failure. Call it when the applications have stopped.
func (l *recipeLoad) report() {
	l.t.Logf("%d hits, %d locks, %d numbers", l.hits.Load(), l.grants.Load(), l.numbers.Load())
	for failure, n := range l.failures {
		l.t.Errorf("%d times %s", n, failure)
	}
}

// start runs application i with a server or sidecar.
func (l *recipeLoad) start(i int, address string) {
	a := &recipeApplication{}
	l.applications[i] = a
	for _, job := range []func(*reconnectingClient){l.cache, l.lock, l.count} {
		a.jobs.Go(func() {
			c := &reconnectingClient{addr: address}
			defer c.close()
			for ; !a.leaving.Load(); l.rounds.Add(1) {
				job(c)
				time.Sleep(rand.N(10 * time.Millisecond))
			}
		})
	}
}

func (l *recipeLoad) stop(i int) {
	if a := l.applications[i]; a != nil {
		a.leaving.Store(true)
		a.jobs.Wait()
	}
}

// during names the present step, for reports.
func (l *recipeLoad) during(step string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.step = step
}

// tolerating accepts the errors that match a pattern, while some steps run.
func (l *recipeLoad) tolerating(pattern string, steps func()) {
	l.mu.Lock()
	l.tolerated = regexp.MustCompile(pattern)
	l.mu.Unlock()
	steps()
	l.mu.Lock()
	l.tolerated = nil
	l.mu.Unlock()
}

func (l *recipeLoad) fail(format string, args ...any) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.failures[fmt.Sprintf("during `%s`: ", l.step)+fmt.Sprintf(format, args...)]++
}

// do sends a command of a job, and reports whether it has succeeded. An error counts as tolerated if it was when the command was sent, or is now.
func (l *recipeLoad) do(c *reconnectingClient, job string, args ...any) (any, bool) {
	tolerated := func() *regexp.Regexp {
		l.mu.Lock()
		defer l.mu.Unlock()
		return l.tolerated
	}
	before := tolerated()
	reply, err := c.do(args...)
	if err == nil {
		return reply, true
	}
	text := fmt.Sprintf("%s: %v", job, err)
	if after := tolerated(); (before == nil || !before.MatchString(text)) && (after == nil || !after.MatchString(text)) {
		l.fail("%s", text)
	}
	return nil, false
}

func (l *recipeLoad) cache(c *reconnectingClient) {
	n := rand.N(len(l.values))
	key, value := fmt.Sprint("page:", n), &l.values[n]
	value.Lock()
	defer value.Unlock()
	if rand.N(4) == 0 {
		value.sent++
		if _, ok := l.do(c, "cache", "SET", key, value.sent); ok {
			value.acknowledged = value.sent
		}
	} else if reply, _ := l.do(c, "cache", "GET", key); reply != nil {
		l.hits.Add(1)
		if version, _ := strconv.Atoi(reply.(string)); version < value.acknowledged {
			l.fail("%s has the old version %v", key, reply)
		}
	}
}

func (l *recipeLoad) lock(c *reconnectingClient) {
	if l.noLocks.Load() {
		return
	}
	n, token := rand.N(len(l.holders)), fmt.Sprint(rand.Uint64())
	key := fmt.Sprint("lock:", n)
	if reply, _ := l.do(c, "lock", "SET", key, token, "NX", "PX", recipeMaxTTL.Milliseconds()); reply == nil {
		return
	}
	l.grants.Add(1)
	if l.holders[n].Add(1) > 1 {
		l.fail("%s has two holders", key)
	}
	time.Sleep(10 * time.Millisecond) // the work
	l.holders[n].Add(-1)
	l.do(c, "lock", "DELIFEQ", key, token)
}

func (l *recipeLoad) count(c *reconnectingClient) {
	if l.noCounting.Load() {
		return
	}
	if reply, ok := l.do(c, "counter", "INCR", "counter:orders"); ok {
		l.numbers.Add(1)
		l.mu.Lock()
		twice := l.given[reply.(int64)]
		l.given[reply.(int64)] = true
		l.mu.Unlock()
		if twice {
			l.fail("a number comes twice")
		}
	}
}

// goesOn waits for some rounds of the jobs, whatever their results.
func (l *recipeLoad) goesOn() {
	l.t.Helper()
	from := l.rounds.Load()
	eventually(l.t, "the applications go on", func() bool { return l.rounds.Load() > from+300 })
}

// works waits until all jobs have had some results.
func (l *recipeLoad) works() {
	l.t.Helper()
	hits, grants, numbers := l.hits.Load(), l.grants.Load(), l.numbers.Load()
	eventually(l.t, "the applications work", func() bool {
		return l.hits.Load() > hits+100 && (l.grants.Load() > grants+20 || l.noLocks.Load()) && l.numbers.Load() > numbers+20
	})
}
