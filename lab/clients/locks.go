package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/bsm/redislock"
	"github.com/go-redsync/redsync/v4"
	redsyncpool "github.com/go-redsync/redsync/v4/redis/goredis/v9"
	"github.com/redis/go-redis/v9"
)

// lockLibrary is a lock library that uses one go-redis client.
type lockLibrary interface {
	// acquire takes a lock. It returns nil if another client has the lock. If wait is true, acquire keeps trying for
	// some seconds before it returns nil.
	acquire(key string, ttl time.Duration, wait bool) (heldLock, error)
	// notOwned returns a lock object for this key, although the client has not acquired the lock. The token in the
	// object differs from the token on the server.
	notOwned(key string, ttl time.Duration) heldLock
}

// heldLock is a lock object of a library.
type heldLock interface {
	token() string
	// extend and release return false if the client does not hold the lock.
	extend() (bool, error)
	release() (bool, error)
}

var lockLibraries = map[string]func(*redis.Client) lockLibrary{
	"redsync":   func(c *redis.Client) lockLibrary { return redsyncLocks{redsync.New(redsyncpool.NewPool(c))} },
	"redislock": func(c *redis.Client) lockLibrary { return redisLocks{redislock.New(c)} },
}

// redsyncLocks is the library redsync with a single connection pool.
type redsyncLocks struct{ *redsync.Redsync }

type redsyncLock struct{ *redsync.Mutex }

func (l redsyncLocks) acquire(key string, ttl time.Duration, wait bool) (heldLock, error) {
	m := l.NewMutex(key, redsync.WithExpiry(ttl))
	try := m.TryLock
	if wait {
		try = m.Lock
	}
	err := try()
	var taken *redsync.ErrTaken
	if errors.As(err, &taken) || errors.Is(err, redsync.ErrFailed) {
		return nil, nil
	}
	return redsyncLock{m}, err
}

func (l redsyncLocks) notOwned(key string, ttl time.Duration) heldLock {
	return redsyncLock{l.NewMutex(key, redsync.WithExpiry(ttl), redsync.WithValue("another token"))}
}

func (l redsyncLock) token() string { return l.Value() }

func (l redsyncLock) extend() (bool, error) { return ignoreNotOwned(l.Extend()) }

func (l redsyncLock) release() (bool, error) { return ignoreNotOwned(l.Unlock()) }

// ignoreNotOwned drops the errors that say that the client does not have the lock.
func ignoreNotOwned(ok bool, err error) (bool, error) {
	var taken *redsync.ErrTaken
	if errors.As(err, &taken) || errors.Is(err, redsync.ErrLockAlreadyExpired) {
		return ok, nil
	}
	return ok, err
}

// redisLocks is the library bsm/redislock.
type redisLocks struct{ *redislock.Client }

type redisLock struct {
	*redislock.Lock
	ttl time.Duration
}

func (l redisLocks) acquire(key string, ttl time.Duration, wait bool) (heldLock, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	options := &redislock.Options{}
	if wait {
		options.RetryStrategy = redislock.LinearBackoff(20 * time.Millisecond)
	}
	lock, err := l.Obtain(ctx, key, ttl, options)
	if errors.Is(err, redislock.ErrNotObtained) {
		return nil, nil
	}
	return redisLock{lock, ttl}, err
}

// notOwned acquires a lock for another key, and then replaces the key in the lock object.
func (l redisLocks) notOwned(key string, ttl time.Duration) heldLock {
	lock := must(l.Obtain(context.Background(), key+"'s neighbour", ttl, nil))
	lock.Keys()[0] = key
	return redisLock{lock, ttl}
}

func (l redisLock) token() string { return l.Token() }

func (l redisLock) extend() (bool, error) {
	err := l.Refresh(context.Background(), l.ttl+lockTTL/4, nil)
	if errors.Is(err, redislock.ErrNotObtained) {
		return false, nil
	}
	return err == nil, err
}

func (l redisLock) release() (bool, error) {
	err := l.Release(context.Background())
	if errors.Is(err, redislock.ErrLockNotHeld) {
		return false, nil
	}
	return err == nil, err
}

// lockRunner runs the steps that test a lock library. It has two clients, which compete for the locks.
type lockRunner struct {
	name          string
	redis         *redis.Client
	first, second lockLibrary
}

func newLockRunner(name, addr string) *lockRunner {
	one, two := redis.NewClient(&redis.Options{Addr: addr}), redis.NewClient(&redis.Options{Addr: addr})
	return &lockRunner{name: name, redis: one, first: lockLibraries[name](one), second: lockLibraries[name](two)}
}

// lockSteps has the steps that test a lock library. Each step uses its own key.
var lockSteps = map[string]func(p *lockRunner, key string){
	"acquire": func(p *lockRunner, key string) {
		lock := p.acquired(p.first.acquire(key, lockTTL, false))
		same[any](lock.token())(p.redis.Get(context.Background(), key).Result())
		p.expiresIn(key, lockTTL*9/10, lockTTL)
	},
	"contend": func(p *lockRunner, key string) {
		held := p.acquired(p.first.acquire(key, lockTTL, false))
		p.notAcquired(p.second.acquire(key, lockTTL, false))
		same[any](held.token())(p.redis.Get(context.Background(), key).Result())
		released := make(chan error, 1)
		time.AfterFunc(100*time.Millisecond, func() {
			_, err := held.release()
			released <- err
		})
		lock := p.acquired(p.second.acquire(key, lockTTL, true))
		same[any](lock.token())(p.redis.Get(context.Background(), key).Result())
		must(true, <-released)
	},
	"extend": func(p *lockRunner, key string) {
		lock := p.acquired(p.first.acquire(key, lockTTL, false))
		for remaining := lockTTL; remaining > lockTTL*95/100; { // wait until a part of the TTL has passed, so that the step can see whether extend has worked
			time.Sleep(10 * time.Millisecond)
			remaining = must(p.redis.PTTL(context.Background(), key).Result())
		}
		same[bool]("true")(lock.extend())
		p.expiresIn(key, lockTTL*96/100, lockTTL*5/4)
		same[bool]("true")(lock.release())
	},
	"release": func(p *lockRunner, key string) {
		lock := p.acquired(p.first.acquire(key, lockTTL, false))
		same[bool]("true")(lock.release())
		same[int64]("0")(p.redis.Exists(context.Background(), key).Result())
		same[bool]("false")(lock.release())
		p.acquired(p.second.acquire(key, lockTTL, false))
	},
	"expiry": func(p *lockRunner, key string) {
		// In each attempt, redsync waits at most a twentieth of the TTL for replies. This TTL is short, so redsync
		// may need several attempts on a busy machine.
		lost := p.acquired(p.first.acquire(key, lockTTL/8, true))
		held := p.acquired(p.second.acquire(key, lockTTL, true))
		same[bool]("false")(lost.extend())
		same[bool]("false")(lost.release())
		same[any](held.token())(p.redis.Get(context.Background(), key).Result())
		p.expiresIn(key, lockTTL/2, lockTTL)
	},
	"stranger": func(p *lockRunner, key string) {
		lock := p.acquired(p.first.acquire(key, lockTTL, false))
		notOwned := p.second.notOwned(key, lockTTL)
		same[bool]("false")(notOwned.extend())
		same[bool]("false")(notOwned.release())
		same[any](lock.token())(p.redis.Get(context.Background(), key).Result())
		same[bool]("true")(lock.release())
	},
}

// lockTTL is the default expiry of redsync.
const lockTTL = 8 * time.Second

func (p *lockRunner) run(step string) {
	lockSteps[step](p, "lock:"+p.name+":"+step)
}

// acquired returns the lock. If the lock was not acquired, the step fails.
func (p *lockRunner) acquired(lock heldLock, err error) heldLock {
	if must(lock, err) == nil {
		panic("the lock was not acquired")
	}
	return lock
}

// notAcquired fails the step if the lock was acquired.
func (p *lockRunner) notAcquired(lock heldLock, err error) {
	if must(lock, err) != nil {
		panic("the lock was acquired, though another client has it")
	}
}

// expiresIn fails the step unless the key's TTL is between least and most.
func (p *lockRunner) expiresIn(key string, least, most time.Duration) {
	if ttl := must(p.redis.PTTL(context.Background(), key).Result()); ttl < least || ttl > most {
		panic(fmt.Sprintf("the key expires in %v, want %v to %v", ttl, least, most))
	}
}
