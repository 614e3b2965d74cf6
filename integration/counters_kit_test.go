package integration

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"ringmain/internal/testkit/countercheck"
	"ringmain/internal/testkit/tier"
)

// callsPerName is the number of commands after which a load uses a new name for a counter: longer histories take long
// to check.
const callsPerName = 250

// incrementTotal sums up the replies to the increments of one counter.
type incrementTotal struct {
	acknowledged, uncertain atomic.Int64

	mu       sync.Mutex
	returned map[int64]int // how often each value was returned
}

// counterLoad runs clients that use counters.
type counterLoad struct {
	clients, keys int    // the first fifth of the keys is only incremented
	seed          uint64 // loads with different seeds use different counters

	began  time.Time
	log    *countercheck.Log
	calls  []atomic.Int64    // by key
	totals []*incrementTotal // of the keys that are only incremented

	stop    chan struct{}
	running sync.WaitGroup
	mu      sync.Mutex
	errors  map[string]int  // by their first word
	faults  []string        // wrong replies
	names   map[string]bool // all counters used; true: a change was acknowledged
}

func (l *counterLoad) run(proxies []*ringmain) {
	l.began, l.stop, l.errors, l.names = time.Now(), make(chan struct{}), map[string]int{}, map[string]bool{}
	l.log, l.calls = countercheck.New(), make([]atomic.Int64, l.keys)
	for range l.keys / 5 {
		l.totals = append(l.totals, &incrementTotal{returned: map[int64]int{}})
	}
	for i := range l.clients {
		c := &counterClient{l, i, &reconnectingClient{addr: proxies[i%len(proxies)].Addr()}, rand.New(rand.NewPCG(l.seed, uint64(i)))}
		l.running.Go(c.run)
	}
}

func (l *counterLoad) end() {
	close(l.stop)
	l.running.Wait()
}

// name returns the counter for the next command on a key. A key gets a new counter after callsPerName commands.
func (l *counterLoad) name(key int) string {
	return fmt.Sprintf("counter:%d:%d:%d", l.seed, key, l.calls[key].Add(1)/callsPerName)
}

// recordUse records that a counter was used, and whether it was changed.
func (l *counterLoad) recordUse(name string, changed bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.names[name] = l.names[name] || changed
}

// totalKey returns the counter of a key that is only incremented.
func (l *counterLoad) totalKey(key int) string {
	return fmt.Sprintf("counter:%d:total:%d", l.seed, key)
}

// commandOutcome tells whether a command was executed.
type commandOutcome int

const (
	isDone commandOutcome = iota
	isRefused
	isUncertain
)

// note records the error of a command, if there is one, and tells whether the command was executed.
func (l *counterLoad) note(err error) commandOutcome {
	if err == nil {
		return isDone
	}
	word, _, _ := strings.Cut(err.Error(), " ")
	l.mu.Lock()
	defer l.mu.Unlock()
	l.errors[word]++
	switch word {
	case "NOQUORUM":
		return isRefused
	case "UNCERTAIN":
	default:
		l.faults = append(l.faults, err.Error())
	}
	return isUncertain
}

func (l *counterLoad) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	acknowledged, uncertain := int64(0), int64(0)
	for _, t := range l.totals {
		acknowledged, uncertain = acknowledged+t.acknowledged.Load(), uncertain+t.uncertain.Load()
	}
	return fmt.Sprintf("commands %+v; %d increments acknowledged and %d uncertain; errors %v", l.log.Counts(), acknowledged, uncertain, l.errors)
}

// check fails the test if a client got an impossible reply, or if a counter has a wrong value in the end. addr is the
// address of a proxy whose links work again.
func (l *counterLoad) check(t testing.TB, addr string) {
	t.Helper()
	for _, one := range l.faults[:min(len(l.faults), 10)] {
		t.Error(one)
	}
	if err := l.log.Check(4 * testTimeout); err != nil {
		t.Error(clip(err.Error()))
	}
	c := &reconnectingClient{addr: addr}
	defer c.close()
	for key, total := range l.totals {
		var v any
		var err error
		eventually(t, "a counter is read", func() bool { v, err = c.do("GET", l.totalKey(key)); return err == nil })
		final := int64(0)
		if text, ok := v.(string); ok {
			if final, err = strconv.ParseInt(text, 10, 64); err != nil {
				t.Error(err)
			}
		}
		if least, most := total.acknowledged.Load(), total.acknowledged.Load()+total.uncertain.Load(); final < least || final > most {
			t.Errorf("%s is %d, want %d to %d", l.totalKey(key), final, least, most)
		}
		for n, times := range total.returned {
			if times > 1 || n < 1 || n > final {
				t.Errorf("%s is %d, but %d increments returned %d", l.totalKey(key), final, times, n)
			}
		}
	}
}

// counterClient is one client of a counterLoad.
type counterClient struct {
	*counterLoad
	number int
	conn   *reconnectingClient
	rng    *rand.Rand
}

func (c *counterClient) run() {
	for {
		tier.Think()
		select {
		case <-c.stop:
			c.conn.close()
			return
		default:
		}
		if key := c.rng.IntN(c.keys); key < len(c.totals) {
			c.increment(key)
		} else {
			c.command(key)
		}
	}
}

func (c *counterClient) increment(key int) {
	t := c.totals[key]
	v, err := c.conn.do("INCR", c.totalKey(key))
	c.recordUse(c.totalKey(key), err == nil)
	switch c.note(err) {
	case isUncertain:
		t.uncertain.Add(1)
	case isDone:
		t.acknowledged.Add(1)
		n, _ := v.(int64)
		t.mu.Lock()
		t.returned[n]++
		t.mu.Unlock()
	}
}

// command sends a random command. Those that return a value are more frequent.
func (c *counterClient) command(key int) {
	verb := []string{"incr", "incr", "incr", "decr", "incrby", "decrby", "get", "get", "set", "del"}[c.rng.IntN(10)]
	name, by := c.name(key), int64(c.rng.IntN(1000))
	args := []any{verb, name}
	switch verb {
	case "set", "incrby", "decrby":
		args = append(args, by)
	}
	call := c.log.Send(time.Since(c.began), c.number, verb, name, by)
	v, err := c.conn.do(args...)
	c.recordUse(name, err == nil && verb != "get" && verb != "del")
	at := time.Since(c.began)
	switch c.note(err) {
	case isDone:
		call.Replied(at, v)
	case isRefused:
		call.Refused(at)
	case isUncertain:
		call.Unknown(at)
	}
}

// Keys on the servers of a quorum. A register is a key in which the servers store a counter.
const (
	identityKey     = "__ringmain:quorum"
	settingsKey     = "__ringmain:settings"
	counterRegister = "__ringmain:c:"       // followed by the client's key
	fenceRegister   = "__ringmain:r:fence:" // followed by a number: these count the fencing numbers of locks
)

// countingProxies starts n proxies for an initialised quorum, and waits until each can change counters on every
// server.
func (q *testQuorum) countingProxies(t testing.TB, n int) []*ringmain {
	t.Helper()
	list := q.startProxies(t, n)
	for _, s := range q.servers {
		eventually(t, "every server counts", func() bool { return counts(list)(s, time.Now()) })
	}
	return list
}

// counts returns a function that reports whether every proxy can change a counter on a server.
func counts(proxies []*ringmain) func(s *quorumServer, since time.Time) bool {
	return func(s *quorumServer, _ time.Time) bool {
		for i, p := range proxies {
			if !countsOn(s, p, fmt.Sprint("counter:probe:", i, ":")) {
				return false
			}
		}
		return identified(s)
	}
}

// countsOn reports whether a proxy changes a counter on a server. It tries several names that begin with prefix, because a change
// only goes to the majority that its name selects, unless one of these servers is slow.
func countsOn(s *quorumServer, p *ringmain, prefix string) bool {
	const names = 8
	c := &reconnectingClient{addr: p.Addr()}
	defer c.close()
	for n := range names {
		key := prefix + strconv.Itoa(n)
		before, err := s.Do("GET", counterRegister+key)
		if err != nil {
			return false
		}
		if _, err := c.do("INCR", key); err != nil {
			return false
		}
		after, err := s.Do("GET", counterRegister+key)
		if err == nil && after != nil && after != before {
			return true
		}
	}
	return false
}

// identified reports whether a server has the key that makes it a member of its quorum.
func identified(s *quorumServer) bool {
	ctx, cancel := context.WithTimeout(context.Background(), testTimeout)
	defer cancel()
	n, err := s.Client().Exists(ctx, identityKey).Result()
	return err == nil && n == 1
}

// keysWith returns the keys of a server that have a prefix, without the prefix.
func keysWith(t testing.TB, s *quorumServer, prefix string) map[string]bool {
	t.Helper()
	keys := map[string]bool{}
	found := s.Client().Scan(t.Context(), 0, prefix+"*", 10_000).Iterator()
	for found.Next(t.Context()) {
		keys[strings.TrimPrefix(found.Val(), prefix)] = true
	}
	succeed(t, found.Err())
	return keys
}
