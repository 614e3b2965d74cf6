package deploy

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/logging"
)

// ledger is an application that keeps writing new keys, and remembers which were acknowledged.
type ledger struct {
	inUse  sync.RWMutex // held by the writers while they use client
	client *redis.Client
	writes [2]atomic.Int64 // acknowledged ones, of the keys that are spread and of the others

	mu           sync.Mutex
	acknowledged []string // the keys, which are also their values
	failures     int
}

// sentinelOptions returns those of an application. folder has the passwords.
func sentinelOptions(t *testing.T, folder string) redis.FailoverOptions {
	return redis.FailoverOptions{
		MasterName: "mymaster", SentinelAddrs: []string{"db1:26379", "db2:26379", "db3:26379"},
		Password: strings.TrimSpace(read(t, folder, "password")), SentinelPassword: strings.TrimSpace(read(t, folder, "sentinel-password")),
		DialTimeout: 2 * time.Second, ReadTimeout: 10 * time.Second,
	}
}

// startLedger writes until the test ends, and then closes the client.
func startLedger(t *testing.T, client *redis.Client) *ledger {
	logging.Disable() // of each failed connection
	l := &ledger{client: client}
	var writers sync.WaitGroup
	t.Cleanup(func() {
		_ = l.client.Close() // interrupts the writers
		writers.Wait()
	})
	for i, prefix := range []string{"cache:", "session:"} {
		writers.Go(func() { l.write(t.Context(), prefix, &l.writes[i]) })
	}
	return l
}

// use replaces the client between two writes.
func (l *ledger) use(client *redis.Client) {
	l.inUse.Lock()
	defer l.inUse.Unlock()
	_ = l.client.Close()
	l.client = client
}

// keys returns those that were acknowledged so far.
func (l *ledger) keys() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.acknowledged)
}

func (l *ledger) write(ctx context.Context, prefix string, count *atomic.Int64) {
	for n := 0; ctx.Err() == nil; n++ {
		key := prefix + strconv.Itoa(n)
		l.inUse.RLock()
		err := l.client.Set(ctx, key, key, 0).Err()
		l.inUse.RUnlock()
		l.mu.Lock()
		if err == nil {
			l.acknowledged = append(l.acknowledged, key)
			count.Add(1)
		} else {
			l.failures++
		}
		l.mu.Unlock()
		time.Sleep(10 * time.Millisecond) // leaves the CPU to other tests
	}
}

// verify waits for further writes, and then reads all that were acknowledged.
func (l *ledger) verify(t *testing.T) {
	t.Helper()
	for i := range l.writes {
		enough := l.writes[i].Load() + 30
		until(t, "writes go on", func() error {
			if l.writes[i].Load() < enough {
				return errors.New("too few are acknowledged")
			}
			return nil
		})
	}
	l.mu.Lock()
	keys, failures := slices.Clone(l.acknowledged), l.failures
	l.mu.Unlock()
	var values []any
	until(t, "all keys can be read", func() (err error) {
		values, err = l.client.MGet(t.Context(), keys...).Result()
		return err
	})
	for i, key := range keys {
		if fmt.Sprint(values[i]) != key {
			t.Fatalf("%s was acknowledged, but has the value %v", key, values[i])
		}
	}
	t.Logf("all %d acknowledged writes are there; %d others have failed", len(keys), failures)
}
