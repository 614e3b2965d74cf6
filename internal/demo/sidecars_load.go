package demo

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"

	"ringmain/internal/redisconn"
)

const (
	lockKey    = "lock:demo"
	counterKey = "counter:demo"
	lockTTL    = 5 * time.Second
	// holdTime is how long a client keeps the lock, and how long it rests between two uses of the quorum.
	holdTime = 20 * time.Millisecond
	// cacheKeys is the number of keys of each client of the cache.
	cacheKeys = 100
	// limiterKeys is the number of keys of each rate limiter, and limiterScript counts a request on one.
	limiterKeys   = 20
	limiterScript = "local n = redis.call('INCR', KEYS[1]) if n == 1 then redis.call('EXPIRE', KEYS[1], 60) end return n"
	// retryPause is the time between two attempts of a command.
	retryPause = 50 * time.Millisecond
)

// sidecarLoad is the clients of two sidecars: one for each sidecar and use.
type sidecarLoad struct {
	ctx      context.Context // its end interrupts all commands
	cancel   context.CancelFunc
	sidecars [2]redisconn.Client
	checker  sidecarChecker
	// rounds counts each client's passes over all its keys, its grants, or its numbers.
	rounds [useCount][2]atomic.Int64
	work   sync.WaitGroup
}

// startSidecarLoad starts clients of two addresses, which work until ctx ends. The caller must call close.
func startSidecarLoad(ctx context.Context, first, second string) *sidecarLoad {
	l := &sidecarLoad{}
	l.ctx, l.cancel = context.WithCancel(ctx)
	for i, address := range []string{first, second} {
		l.sidecars[i] = redisconn.NewPooled(address, clientCount, patience)
	}
	for i, sidecar := range l.sidecars {
		l.work.Go(func() { l.useCache(i) })
		l.work.Go(func() { l.useLock(i) })
		l.work.Go(func() { l.useCounter(i) })
		l.work.Go(func() { l.useLimiter(i) })
		l.work.Go(func() {
			<-l.ctx.Done()
			_ = sidecar.Close() // the library's reads do not heed a context
		})
	}
	return l
}

// close interrupts all commands, and waits for the clients.
func (l *sidecarLoad) close() {
	l.cancel()
	l.work.Wait()
}

// do repeats a command until it gets a reply that is no error. It returns false if the load ends first.
func (l *sidecarLoad) do(u use, sidecar int, args ...any) (reply any, ok bool) {
	began := time.Now()
	for {
		reply, err := l.sidecars[sidecar].Do(l.ctx, args...).Result()
		if err == nil || errors.Is(err, redis.Nil) {
			l.checker.answered(u, time.Since(began))
			return reply, true
		}
		if !sleep(l.ctx, retryPause) { // so the end of the load counts as no failure
			return nil, false
		}
		l.checker.failed(u)
	}
}

// useCache reads each of its keys through the other sidecar, and then writes the next version through its own.
func (l *sidecarLoad) useCache(own int) {
	keys := make([]key, cacheKeys)
	for i := range keys {
		keys[i].name = fmt.Sprintf("demo:%d", own*cacheKeys+i)
	}
	for {
		for i := range keys {
			k := &keys[i]
			reply, ok := l.do(cacheUse, 1-own, "GET", k.name)
			if !ok {
				return
			}
			l.checker.read(k, reply)
			if _, ok := l.do(cacheUse, own, "SET", k.name, k.nextValue()); !ok || !sleep(l.ctx, roundInterval) {
				return
			}
			k.acknowledge()
		}
		l.rounds[cacheUse][own].Add(1)
	}
}

// useLock keeps asking for the lock, and holds it for a moment.
func (l *sidecarLoad) useLock(own int) {
	for sleep(l.ctx, roundInterval) {
		token, asked := rand.Text(), time.Now()
		if reply, _ := l.do(lockUse, own, "SET", lockKey, token, "NX", "PX", lockTTL.Milliseconds()); reply != "OK" {
			continue
		}
		l.checker.granted(own, asked)
		l.rounds[lockUse][own].Add(1)
		sleep(l.ctx, holdTime)
		l.checker.releasing(own)
		l.do(lockUse, own, "RINGMAIN.UNLOCK", lockKey, token)
		sleep(l.ctx, holdTime) // so that the other client gets its turn
	}
}

func (l *sidecarLoad) useCounter(own int) {
	for sleep(l.ctx, holdTime) {
		l.checker.drawing(own)
		if reply, ok := l.do(counterUse, own, "INCR", counterKey); ok {
			n, _ := reply.(int64) // any other reply counts as a repeated 0
			l.checker.drawn(own, n)
			l.rounds[counterUse][own].Add(1)
		}
	}
}

// useLimiter counts requests in the cache with a script. It repeats no call, because a failed one may have counted.
func (l *sidecarLoad) useLimiter(own int) {
	for calls := int64(1); ; calls++ {
		works := true
		for i := range limiterKeys {
			began := time.Now()
			count, err := l.sidecars[own].Do(l.ctx, "EVAL", limiterScript, 1, fmt.Sprintf("limit:%d", own*limiterKeys+i)).Int64()
			took := time.Since(began)
			if !sleep(l.ctx, holdTime) { // so the end of the load counts as no failure
				return
			}
			if l.checker.answered(limiterUse, took); err != nil {
				l.checker.failed(limiterUse)
				works = false
			} else {
				l.checker.limited(count, calls)
			}
		}
		if works {
			l.rounds[limiterUse][own].Add(1)
		}
	}
}

// awaitProgress waits until each client has completed a round that began after this call.
func (l *sidecarLoad) awaitProgress(ctx context.Context) error {
	var before [useCount][2]int64
	for u := range before {
		for i := range before[u] {
			before[u][i] = l.rounds[u][i].Load()
		}
	}
	return await(ctx, "a pause", func() error {
		for u, name := range [useCount]string{"cache", "lock", "counter", "rate limiter"} {
			for i := range before[u] {
				if l.rounds[u][i].Load() < before[u][i]+2 {
					return fmt.Errorf("a client of sidecar %d cannot use the %s", i+1, name)
				}
			}
		}
		return nil
	})
}
