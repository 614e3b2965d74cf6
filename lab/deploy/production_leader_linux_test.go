package deploy

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/logging"

	"ringmain/internal/testkit/tier"
)

const (
	leaderLock, leaderCounter = "lock:leader", "serial:drawn"
	leaderTTL                 = 10 * time.Second
)

func TestLeaderKeepsItsLockThroughRoutineWork(t *testing.T) {
	tier.Needs(t, tier.Quiet)
	hosts := []string{"db1", "db2", "db3"}
	onSite(t, append(hosts, "db4"), func(s *site) {
		q := newQuorumSite(s, `REDISCLI_AUTH=$(cat production/db1/password) redis-cli `)
		production := scriptsOfPage(s.t, upkeepRecipes(s.t))
		q.run(`ringmain generate production db1 db2 db3 --quorum --counters 'serial:*'
sed -i 's/max_ttl: 2m/max_ttl: 15s/' production/*/config.yaml; production/apply.sh`)
		e := startElection(s, hosts)
		e.step("a rolling reboot", func() {
			q.run(fmt.Sprintf("echo %.0f >$SITE/reboot-seconds\n", leaderTTL.Seconds()+2) + production["Reboot the machines"])
		})
		e.step("a replaced machine", func() {
			q.destroy("db2")
			q.supply("db2")
			q.run(production["Replace a machine"])
		})
		e.step("new patterns", func() {
			q.follow(addPatterns)
			q.expect(q.on("db1")+"INCR shop:serial:n; ssh db2 ringmain-server-cli -p 7201 KEYS '*shop:serial:n'", `^1\n__ringmain:`)
		})
		e.step("new passwords", func() {
			q.run(q.blocks["Rotate passwords"][0])
			e.logIn()
			// A client that has left counts until its last command is answered.
			q.run(`for host in db1 db2 db3; do while ssh $host ringmain status --json | grep -q '"previous_password"'; do sleep 0.5; done; done`)
			q.run(q.blocks["Rotate passwords"][1])
			// A connection outlasts its password.
			q.run("for host in db1 db2 db3; do ssh $host ringmain-server-cli -e -p 7201 CLIENT KILL TYPE normal; done")
			q.awaitVotes(hosts...)
		})
		e.step("a server at another address", func() {
			q.follow("Add machines")
			q.follow("Move a server of the quorum")
		})
		// The lock and the counter now depend on the moved server.
		e.step("the loss of another machine", func() { q.destroy("db1") })
	})
}

// election has applications that use all proxies of a site: a leader that extends its lock, rivals that try to take it, and counters.
type election struct {
	*site
	hosts []string

	mu       sync.Mutex
	clients  []*redis.Client // by host
	progress map[string]int  // successes, by role
	failures []string        // of the current step, which Ringmain has sent
	drawn    map[int64]bool
	highest  int64
}

// startElection returns when the leader has the lock. The applications run until the test ends, and report each broken promise to it.
func startElection(s *site, hosts []string) *election {
	logging.Disable() // of each failed connection
	e := &election{site: s, hosts: hosts, progress: map[string]int{}, drawn: map[int64]bool{}}
	e.logIn()
	ctx := s.t.Context()
	granted, err := e.client(0).Do(ctx, "RINGMAIN.LOCK", leaderLock, "leader", "PX", leaderTTL.Milliseconds()).Int64Slice()
	if err != nil || granted[0] != 1 || granted[1] == 0 {
		s.t.Fatalf("the leader gets %v (%v)", granted, err)
	}
	var applications sync.WaitGroup
	s.t.Cleanup(applications.Wait)
	applications.Go(func() { e.lead(ctx, granted[1]) })
	for host := range hosts {
		applications.Go(func() { e.repeat(ctx, "rivals", host, e.challenge) })
		applications.Go(func() { e.repeat(ctx, "counters", host, e.count) })
	}
	return e
}

// logIn gives the applications new connections, with the password in the folder.
func (e *election) logIn() {
	password := strings.TrimSpace(read(e.t, filepath.Join(e.home, "production", "db1"), "password"))
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, former := range e.clients {
		_ = former.Close()
	}
	e.clients = nil
	for _, host := range e.hosts {
		client := redis.NewClient(&redis.Options{Addr: host + ":6380", Password: password, MaxRetries: -1, DialerRetries: 1,
			DialTimeout: time.Second, ReadTimeout: 2 * time.Second})
		e.t.Cleanup(func() { _ = client.Close() })
		e.clients = append(e.clients, client)
	}
}

func (e *election) client(host int) *redis.Client {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.clients[host]
}

// attempt runs an action through the proxy of a host, notes its result, and reports whether it has succeeded.
func (e *election) attempt(ctx context.Context, role string, host int, action func(context.Context, *redis.Client) error) bool {
	err := action(ctx, e.client(host))
	e.mu.Lock()
	defer e.mu.Unlock()
	if _, isReply := errors.AsType[redis.Error](err); isReply {
		e.failures = append(e.failures, fmt.Sprintf("%s at %s: %v", role, e.hosts[host], err))
	} else if err == nil {
		e.progress[role]++
	}
	return err == nil
}

func (e *election) repeat(ctx context.Context, role string, host int, action func(context.Context, *redis.Client) error) {
	for ; ctx.Err() == nil; time.Sleep(200 * time.Millisecond) { // leaves the CPU to the machines
		e.attempt(ctx, role, host, action)
	}
}

// lead extends the lock after a third of its TTL, as libraries do. After a failure, it tries the next proxy.
func (e *election) lead(ctx context.Context, fence int64) {
	isLost := false
	extend := func(ctx context.Context, client *redis.Client) error {
		extended, err := client.Do(ctx, "RINGMAIN.EXTEND", leaderLock, "leader", "PX", leaderTTL.Milliseconds()).Bool()
		if err != nil {
			return err
		}
		number, err := client.Do(ctx, "RINGMAIN.FENCE", leaderLock, "leader").Int64()
		if isLost = !extended || errors.Is(err, redis.Nil) || err == nil && number != fence; isLost {
			e.t.Errorf("the leader has lost its lock: extended: %v, fencing number %d instead of %d (%v)", extended, number, fence, err)
		}
		return err
	}
	for host := 0; ctx.Err() == nil && !isLost; {
		if e.attempt(ctx, "leader", host, extend) {
			time.Sleep(leaderTTL / 3)
		} else {
			host = (host + 1) % len(e.hosts)
			time.Sleep(100 * time.Millisecond)
		}
	}
}

func (e *election) challenge(ctx context.Context, client *redis.Client) error {
	granted, err := client.SetNX(ctx, leaderLock, "rival", leaderTTL).Result()
	if granted {
		e.t.Errorf("a rival has got the lock from %s", client.Options().Addr)
	}
	return err
}

// count draws a number, which must be new, and exceed all that were acknowledged before.
func (e *election) count(ctx context.Context, client *redis.Client) error {
	e.mu.Lock()
	before := e.highest
	e.mu.Unlock()
	n, err := client.Incr(ctx, leaderCounter).Result()
	if err != nil {
		return err
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	if n <= before || e.drawn[n] {
		e.t.Errorf("%s returns %d twice, or after %d", client.Options().Addr, n, before)
	}
	e.drawn[n], e.highest = true, max(e.highest, n)
	return nil
}

// step runs an event, and waits until all applications have gone on. No proxy may have refused them for its settings.
func (e *election) step(what string, event func()) {
	e.t.Helper()
	began := time.Now()
	event()
	e.mu.Lock()
	clear(e.progress)
	e.mu.Unlock()
	until(e.t, "the applications go on after "+what, func() error {
		e.mu.Lock()
		defer e.mu.Unlock()
		if !e.t.Failed() && min(e.progress["leader"], e.progress["rivals"], e.progress["counters"]) < 2 {
			return fmt.Errorf("their successes are %v", e.progress)
		}
		return nil
	})
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, failure := range e.failures {
		if strings.Contains(failure, "LOCKSET") {
			e.t.Error(failure)
			break
		}
	}
	e.t.Logf("%s: %.0f s, %d numbers so far, %d error replies %q", what, time.Since(began).Seconds(), len(e.drawn), len(e.failures), e.failures[:min(3, len(e.failures))])
	if e.failures = nil; e.t.Failed() {
		e.t.FailNow()
	}
}
