package integration

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"ringmain/internal/testkit/lockcheck"
	"ringmain/internal/testkit/tier"
)

// Clients use two proxies. One server at a time is faulty, and all links lose messages.
func TestALockNeverHasTwoHoldersWhileAMinorityOfServersFails(t *testing.T) {
	tier.Long(t)
	tier.Needs(t, tier.Newer)
	for _, persistence := range []string{persistNothing, persistAll} {
		t.Run(persistence, func(t *testing.T) {
			t.Parallel()
			seed := tier.FirstSeed(t)
			q := startQuorum(t, 3, persistence, seed)
			proxies := q.proxies(t, 2)
			l := &lockLoad{clients: 16, keys: 50, fences: persistence == persistAll, seed: seed}
			faults := faultsNamed(quorumFaults, "killed", "emptied", "with a clock that is set", "paused", "cut off")
			// At least so many locks must be granted. An idle machine grants ten times as many.
			lasts, least := 10*time.Second, int64(20)
			if torture() {
				lasts, least = 10*time.Minute, 60*least
				faults = quorumFaults
			}
			q.lose(lossRate)
			l.run(proxies)
			x := &quorumFaultInjector{quorum: q, faults: faults, rng: rand.New(rand.NewPCG(seed, 99)), recovered: l.votes(len(proxies))}
			x.run(t, time.Now().Add(lasts))
			eventuallyWithin(t, 4*testTimeout, "enough locks are granted", func() bool {
				enough := l.taken.Load() >= least && (!l.fences || l.numbered.Load() >= least/4)
				if !enough {
					x.run(t, time.Now()) // the faults go on for as long as the load
				}
				return enough
			})
			l.end()
			t.Log(l)
			l.check(t)
			for i, s := range q.servers {
				if s.losses.LostRequests.Load() == 0 || s.losses.LostReplies.Load() == 0 || s.losses.LateRequests.Load() == 0 {
					t.Errorf("the links to server %d have not lost messages in every way", i)
				}
			}
			q.lose(0)
			q.expectNoLock(t)
		})
	}
}

// lockScene is a sequence of events that gives a lock two holders if the lock service breaks a certain rule.
type lockScene struct {
	t       *testing.T
	q       *testQuorum
	clients []lockService
	log     *lockcheck.Log
	began   time.Time
	ttl     time.Duration // of the locks that must last until the end of the scene
}

// sceneLock is the key of the lock in a lockScene.
const sceneLock = "lock:scene"

// take lets a client try to take the lock. The client trusts the reply.
func (s *lockScene) take(client int, ttl time.Duration) bool {
	s.t.Helper()
	sent := time.Since(s.began)
	taken, err := s.clients[client].take(sceneLock, token(client), ttl)
	if !taken {
		return false
	}
	s.t.Logf("client %d takes %s: %v", client, sceneLock, err)
	s.log.Granted(sceneLock, token(client), sent, time.Since(s.began), ttl)
	return true
}

func token(client int) string { return fmt.Sprint("client ", client) }

func (s *lockScene) must(err error) {
	s.t.Helper()
	succeed(s.t, err)
}

// Each scene runs twice: first with a lock service that breaks the rule in the name of the scene, then with
// Ringmain. Two clients must hold the lock at the same time in the first run, and never in the second.
var lockScenes = []struct {
	name string
	// broken returns locks that break the rule.
	broken func(q *testQuorum) lockService
	play   func(s *lockScene)
}{
	{"a majority counts all servers, not only those that answer",
		func(q *testQuorum) lockService { return &redsyncLocks{servers: q.servers, onlyLive: true} },
		func(s *lockScene) {
			s.must(s.q.servers[1].Stop())
			s.must(s.q.servers[2].Stop())
			s.take(0, s.ttl)
			s.must(s.q.servers[1].Continue())
			s.must(s.q.servers[2].Continue())
			s.must(s.q.servers[0].Stop())
			s.take(1, s.ttl)
			s.must(s.q.servers[0].Continue())
		}},
	{"a server that was restarted has no vote", unmodified, sharedServerForgets(func(s *quorumServer) error { return s.Restart() })},
	{"a server that was emptied has no vote", unmodified, sharedServerForgets(func(s *quorumServer) error {
		_, err := s.Do("FLUSHALL")
		return err
	})},
	{"a server whose clock was set has no vote", unmodified, func(scene *lockScene) {
		sharedServerForgets(func(s *quorumServer) error { return s.clock.Step(s.Server, 2*scene.ttl) })(scene)
	}},
	{"a client that has lost a lock cannot release it for its holder",
		func(q *testQuorum) lockService { return &redsyncLocks{servers: q.servers, plainDelete: true} },
		func(s *lockScene) {
			const short = 300 * time.Millisecond
			s.take(0, short)
			eventually(s.t, "the next client takes it", func() bool { return s.take(1, s.ttl) })
			if err := s.clients[0].release(sceneLock, token(0)); err != nil {
				s.t.Logf("the release returned %v", err)
			}
			s.take(2, s.ttl)
		}},
}

// unmodified returns redsync without changes. It breaks these rules, because it also counts the votes of servers that
// may have lost a lock.
func unmodified(q *testQuorum) lockService { return &redsyncLocks{servers: q.servers} }

// sharedServerForgets returns a scene in which two clients ask two majorities for the same lock. The first client asks
// servers 0 and 1. Then forget makes server 1, which is in both majorities, lose the lock. The second client asks servers 1
// and 2.
func sharedServerForgets(forget func(s *quorumServer) error) func(*lockScene) {
	return func(s *lockScene) {
		s.must(s.q.servers[2].Stop())
		eventually(s.t, "the first client has the lock", func() bool { return s.take(0, s.ttl) })
		s.must(forget(s.q.servers[1]))
		s.must(s.q.servers[2].Continue())
		s.must(s.q.servers[0].Stop())
		s.take(1, s.ttl)
		s.must(s.q.servers[0].Continue())
	}
}

// brokenLockTTL outlasts a scene on a busy machine. Ringmain's locks are shorter, because a new server does not vote for max_ttl.
const brokenLockTTL = time.Minute

func TestLocksThatBreakARuleGetTwoHolders(t *testing.T) {
	for _, scene := range lockScenes {
		t.Run(scene.name, func(t *testing.T) {
			t.Parallel()
			q := startQuorum(t, 3, persistNothing, 0)
			s := &lockScene{t: t, q: q, log: lockcheck.New(prompt), began: time.Now(), ttl: brokenLockTTL}
			for range 3 {
				s.clients = append(s.clients, scene.broken(q))
			}
			if scene.play(s); len(s.log.Overlaps()) == 0 {
				t.Error("the lock never had two holders")
			}
		})
	}
}

func TestLocksOfRingmainGetOneHolderWhereBrokenOnesGetTwo(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	var scenes []*lockScene
	var proxies [][]*ringmain
	for i := range lockScenes { // in parallel, because servers without persistence vote only after a while
		q := startQuorum(t, 3, persistNothing, 0)
		q.relaxedTimeouts = true
		scenes = append(scenes, &lockScene{q: q, log: lockcheck.New(prompt), ttl: maxLockTTL})
		proxies = append(proxies, q.startProxies(t, 2))
		for client := range 3 {
			scenes[i].clients = append(scenes[i].clients, proxyLocks{&reconnectingClient{addr: proxies[i][client%2].Addr()}})
		}
	}
	for i, scene := range lockScenes {
		t.Run(scene.name, func(t *testing.T) {
			s := scenes[i]
			s.q.awaitVotes(t, proxies[i])
			s.t, s.began = t, time.Now()
			scene.play(s)
			for _, one := range s.log.Overlaps() {
				t.Error(one)
			}
		})
	}
}

// The test logs how long acquisitions take. Under torture, it runs longer, and with the default timeouts, so that
// these times are realistic.
func TestLocksAreGrantedWhileOneServerIsDown(t *testing.T) {
	tier.Needs(t, tier.Newer)
	t.Parallel()
	q := startQuorum(t, 3, persistNothing, 2)
	q.relaxedTimeouts = !torture()
	proxies := q.proxies(t, 2)
	q.servers[1].Kill()
	l := &lockLoad{clients: 16, keys: 50, seed: 2, measures: true}
	l.run(proxies)
	eventually(t, "locks are granted", func() bool { return l.taken.Load() >= 50 })
	if torture() {
		<-time.After(20 * time.Second)
	}
	l.end()
	l.check(t)
	slices.Sort(l.took)
	n := len(l.took)
	t.Logf("%d acquisitions: p50 %v, p99 %v; %v", n, l.took[n/2], l.took[n*99/100], l)
}
