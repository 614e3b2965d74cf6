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

	"github.com/go-redsync/redsync/v4"
	redsyncredis "github.com/go-redsync/redsync/v4/redis"
	redsyncpool "github.com/go-redsync/redsync/v4/redis/goredis/v9"
	"github.com/redis/go-redis/v9"

	"ringmain/internal/testkit/lockcheck"
	"ringmain/internal/testkit/tier"
)

// lockService takes and releases locks for one client. One goroutine uses it. An error means that the outcome is
// unknown.
type lockService interface {
	take(key, token string, ttl time.Duration) (taken bool, err error)
	release(key, token string) error
}

// releaseText is the usual script for a release.
const releaseText = `if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) else return 0 end`

const extendText = `if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('pexpire', KEYS[1], ARGV[2]) else return 0 end`

// proxyLocks uses locks through a proxy, in the way of most clients.
type proxyLocks struct{ *reconnectingClient }

func (p proxyLocks) take(key, token string, ttl time.Duration) (bool, error) {
	v, err := p.do("SET", key, token, "NX", "PX", ttl.Milliseconds())
	return v == "OK", err
}

func (p proxyLocks) release(key, token string) error {
	_, err := p.do("EVAL", releaseText, 1, key, token)
	return err
}

// redsyncLocks uses redsync directly on the servers.
type redsyncLocks struct {
	servers []*quorumServer
	// onlyLive is set if a majority of the servers that answer is enough, which is a mistake.
	onlyLive bool
	// plainDelete is set if DEL releases locks, no matter who holds them, which is a mistake.
	plainDelete bool
}

func (r *redsyncLocks) mutex(key, token string, options ...redsync.Option) *redsync.Mutex {
	var pools []redsyncredis.Pool
	for _, s := range r.servers {
		if !r.onlyLive || s.answers() {
			pools = append(pools, redsyncpool.NewPool(s.Client().(*redis.Client)))
		}
	}
	return redsync.New(pools...).NewMutex(key, append(options, redsync.WithValue(token),
		redsync.WithGenValueFunc(func() (string, error) { return token, nil }))...)
}

func (s *quorumServer) answers() bool {
	ctx, cancel := context.WithTimeout(context.Background(), hangProbeTimeout)
	defer cancel()
	return s.Client().Ping(ctx).Err() == nil
}

func (r *redsyncLocks) take(key, token string, ttl time.Duration) (bool, error) {
	err := r.mutex(key, token, redsync.WithExpiry(ttl), redsync.WithTimeoutFactor(float64(hangTimeout)/float64(ttl))).TryLock()
	return err == nil, nil
}

func (r *redsyncLocks) release(key, token string) error {
	if !r.plainDelete {
		_, err := r.mutex(key, token).Unlock()
		return err
	}
	for _, s := range r.servers {
		if _, err := s.Do("DEL", key); err != nil {
			return err
		}
	}
	return nil
}

// prompt returns how long the reply to an acquisition or extension may take if the client counts the TTL from the reply.
// Ringmain allows for this delay with its default settings.
func prompt(ttl time.Duration) time.Duration {
	return 2 * min(max(ttl/20, 5*time.Millisecond), 50*time.Millisecond)
}

// lockLoad runs clients that take, extend, release and lose locks, and write to the resources that the locks protect.
type lockLoad struct {
	clients, keys int
	fences        bool // locks have fencing numbers
	seed          uint64

	began     time.Time
	log       *lockcheck.Log
	resources []*lockcheck.Resource // by key

	stop    chan struct{}
	running sync.WaitGroup

	tried, taken, extended, released, lost, numbered atomic.Int64

	mu       sync.Mutex
	errors   map[string]int  // by their first word
	faults   []string        // wrong replies
	took     []time.Duration // the duration of each acquisition, if measures is set
	measures bool            // measure acquisitions; clients never use WAIT then
}

// run starts the clients, each with one of the proxies. They run until end is called.
func (l *lockLoad) run(proxies []*ringmain) {
	l.began, l.stop, l.errors = time.Now(), make(chan struct{}), map[string]int{}
	l.log = lockcheck.New(prompt)
	for range l.keys {
		l.resources = append(l.resources, &lockcheck.Resource{})
	}
	for i := range l.clients {
		c := &lockUser{lockLoad: l, number: i, proxy: i % len(proxies),
			locks: proxyLocks{&reconnectingClient{addr: proxies[i%len(proxies)].Addr()}}, rng: rand.New(rand.NewPCG(l.seed, uint64(i)))}
		l.running.Go(c.run)
	}
}

func (l *lockLoad) end() {
	close(l.stop)
	l.running.Wait()
}

func (l *lockLoad) now() time.Duration { return time.Since(l.began) }

// failed records an error that a client got.
func (l *lockLoad) failed(err error) {
	word, _, _ := strings.Cut(err.Error(), " ")
	l.mu.Lock()
	defer l.mu.Unlock()
	l.errors[word]++
	if word != "NOQUORUM" && word != "UNCERTAIN" {
		l.faults = append(l.faults, err.Error())
	}
}

func (l *lockLoad) fault(format string, args ...any) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.faults = append(l.faults, fmt.Sprintf(format, args...))
}

func (l *lockLoad) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	taken, refused := 0, 0
	for _, r := range l.resources {
		t, f, _ := r.Counts()
		taken, refused = taken+t, refused+f
	}
	return fmt.Sprintf("%d tries, %d grants, %d extensions, %d releases, %d lost by expiry, %d numbers, errors %v; resources took %d writes and refused %d",
		l.tried.Load(), l.taken.Load(), l.extended.Load(), l.released.Load(), l.lost.Load(), l.numbered.Load(), l.errors, taken, refused)
}

// check fails the test if two clients held a lock at the same time, if fencing numbers or writes to a resource were out
// of order, or if a client got an impossible reply.
func (l *lockLoad) check(t testing.TB) {
	t.Helper()
	for _, what := range [][]string{l.log.Overlaps(), l.log.FencesOutOfOrder(), l.faults} {
		for _, one := range what[:min(len(what), 10)] {
			t.Error(one)
		}
		if len(what) > 10 {
			t.Errorf("… %d in all", len(what))
		}
	}
	for key, r := range l.resources {
		if _, _, n := r.Counts(); n > 0 {
			t.Errorf("the resource of lock %d accepted %d writes out of order", key, n)
		}
	}
}

// lockUser is one client of a lockLoad.
type lockUser struct {
	*lockLoad
	number, proxy int
	locks         proxyLocks
	rng           *rand.Rand
}

func (c *lockUser) run() {
	for {
		tier.Think()
		select {
		case <-c.stop:
			c.locks.close()
			return
		default:
			c.lockOnce()
		}
	}
}

// token returns a token with the proxy, the client and the time. Every fourth client always uses the same token.
func (c *lockUser) token() string {
	if c.number%4 == 3 {
		return fmt.Sprintf("%d.%d.", c.proxy, c.number)
	}
	return fmt.Sprintf("%d.%d.%d", c.proxy, c.number, time.Now().UnixNano())
}

// tokenTime returns the proxy and the time in a token.
func tokenTime(token string) (proxy int, at time.Time, ok bool) {
	words := strings.Split(token, ".")
	if len(words) != 3 {
		return 0, at, false
	}
	proxy, err1 := strconv.Atoi(words[0])
	nanos, err2 := strconv.ParseInt(words[2], 10, 64)
	return proxy, time.Unix(0, nanos), err1 == nil && err2 == nil
}

// lockOnce tries to take a lock, and uses it.
func (c *lockUser) lockOnce() {
	part := c.rng.Float64()
	number := int(part * part * part * float64(c.keys)) // the first locks are wanted most
	key, token := "lock:"+strconv.Itoa(number), c.token()
	ttl := 500*time.Millisecond + time.Duration(c.rng.IntN(1500))*time.Millisecond
	c.tried.Add(1)
	sent := c.now()
	taken, fence, err := c.take(key, token, ttl)
	received := c.now()
	if err != nil {
		c.failed(err)
		randomSleep(c.rng, 10*time.Millisecond)
		return
	}
	if c.measures {
		c.mu.Lock()
		c.took = append(c.took, received-sent)
		c.mu.Unlock()
	}
	if !taken {
		randomSleep(c.rng, 20*time.Millisecond)
		return
	}
	c.taken.Add(1)
	hold := c.log.Granted(key, strconv.Itoa(c.number), sent, received, ttl)
	if fence == 0 && c.fences && c.rng.IntN(3) == 0 {
		fence = c.ask(key, token)
	}
	if fence > 0 {
		c.numbered.Add(1)
		hold.SetFence(fence)
		c.write(hold, number, fence)
	}
	c.useLock(hold, number, token, ttl, fence)
}

// useLock uses a lock that was taken, and releases it. The client extends some locks, and others only end after their TTL.
func (c *lockUser) useLock(hold *lockcheck.Hold, number int, token string, ttl time.Duration, fence int64) {
	key := "lock:" + strconv.Itoa(number)
	what := c.rng.IntN(10)
	if fence > 0 && what == 9 {
		what = 0 // more late writes, which the resource must refuse if the lock has a newer holder
	}
	switch what {
	case 0: // the client uses the lock for longer than its TTL
		<-time.After(hold.Until() - c.now() + time.Duration(c.rng.IntN(700))*time.Millisecond)
		c.lost.Add(1)
		if fence > 0 {
			c.resources[number].Write(fence)
		}
		if err := c.locks.release(key, token); err != nil {
			c.failed(err)
		}
		return
	case 1, 2, 3:
		<-time.After(time.Duration(c.rng.Int64N(int64(ttl / 2))))
		c.extend(hold, key, token, ttl)
	}
	randomSleep(c.rng, 30*time.Millisecond)
	if fence > 0 {
		c.write(hold, number, fence)
	}
	hold.Ended(c.now())
	if err := c.release(key, token); err != nil {
		c.failed(err)
		return
	}
	c.released.Add(1)
}

// take takes a lock with SET, as most clients do, or with Ringmain's own command.
func (c *lockUser) take(key, token string, ttl time.Duration) (taken bool, fence int64, err error) {
	if c.rng.IntN(2) > 0 {
		taken, err = c.locks.take(key, token, ttl)
		return taken, 0, err
	}
	args := []any{"RINGMAIN.LOCK", key, token, "PX", ttl.Milliseconds()}
	if !c.measures && c.rng.IntN(3) == 0 {
		args = append(args, "WAIT", 100)
	}
	v, err := c.locks.do(args...)
	if err != nil {
		return false, 0, err
	}
	list, ok := v.([]any)
	if !ok || len(list) != 3 {
		c.fault("RINGMAIN.LOCK returned %v", v)
		return false, 0, nil
	}
	fence, ok = list[1].(int64)
	if taken = list[0] == int64(1); !ok || taken && (fence > 0) != c.fences {
		c.fault("RINGMAIN.LOCK returned %v", v)
	}
	return taken, fence, nil
}

// ask requests the fencing number of a lock that was taken with SET, whose reply has no number. It returns 0 if there is
// none.
func (c *lockUser) ask(key, token string) int64 {
	v, err := c.locks.do("RINGMAIN.FENCE", key, token)
	if err != nil {
		c.failed(err)
		return 0
	}
	fence, _ := v.(int64)
	return fence
}

// write writes to the resource of the lock, which must accept writes of the current holder.
func (c *lockUser) write(hold *lockcheck.Hold, number int, fence int64) {
	if taken := c.resources[number].Write(fence); !taken && c.now() < hold.Until() {
		c.fault("the write of a current holder was refused: %v", hold)
	}
}

func (c *lockUser) extend(hold *lockcheck.Hold, key, token string, ttl time.Duration) {
	args := []any{"EVAL", extendText, 1, key, token, ttl.Milliseconds()}
	if c.rng.IntN(2) == 0 {
		args = []any{"RINGMAIN.EXTEND", key, token, "PX", ttl.Milliseconds()}
	}
	sent := c.now()
	v, err := c.locks.do(args...)
	switch {
	case err != nil:
		c.failed(err)
	case v == int64(0) || v == nil:
		hold.Ended(sent)
	default:
		c.extended.Add(1)
		hold.Extended(sent, c.now(), ttl)
	}
}

func (c *lockUser) release(key, token string) error {
	if c.rng.IntN(2) == 0 {
		return c.locks.release(key, token)
	}
	_, err := c.locks.do("RINGMAIN.UNLOCK", key, token)
	return err
}

// votes returns a function that reports whether a server has voted for locks of all proxies since a given time.
func (l *lockLoad) votes(proxies int) func(s *quorumServer, since time.Time) bool {
	return func(s *quorumServer, since time.Time) bool {
		ctx, cancel := context.WithTimeout(context.Background(), testTimeout)
		defer cancel()
		keys, err := s.Client().Keys(ctx, "lock:*").Result()
		if err != nil || len(keys) == 0 {
			return false
		}
		tokens, err := s.Client().MGet(ctx, keys...).Result()
		if err != nil {
			return false
		}
		voters := map[int]bool{}
		for _, token := range tokens {
			if text, ok := token.(string); ok {
				if proxy, at, ok := tokenTime(text); ok && at.After(since) {
					voters[proxy] = true
				}
			}
		}
		return len(voters) == proxies
	}
}
