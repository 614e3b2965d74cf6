package integration

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"ringmain/internal/testkit/tier"
)

// Clients use two proxies. One server at a time is faulty, and all links lose messages.
func TestEveryAcknowledgedChangeOfACounterCountsOnceWhileAMinorityOfServersFails(t *testing.T) {
	tier.Needs(t, tier.Newer)
	t.Parallel()
	seed := tier.FirstSeed(t) + 2
	lasts, least := 6*time.Second, 200 // at least so many commands must be answered
	if torture() {
		lasts, least = 10*time.Minute, 100*least
	}
	q := startQuorum(t, 3, persistAll, seed)
	proxies := q.countingProxies(t, 2)
	l := &counterLoad{clients: 8, keys: 20, seed: seed}
	q.lose(lossRate)
	l.run(proxies)
	faults := faultsNamed(quorumFaults, "killed", "emptied", "paused", "cut off")
	if torture() {
		faults = append(faults, faultsNamed(quorumFaults, "killed and emptied")...)
	}
	x := &quorumFaultInjector{quorum: q, faults: faults, rng: rand.New(rand.NewPCG(seed, 99)), recovered: counts(proxies), counters: true}
	x.run(t, time.Now().Add(lasts))
	eventually(t, fmt.Sprint(least, " commands are answered"), func() bool {
		if l.log.Counts().Answered >= least {
			return true
		}
		x.run(t, time.Now()) // injects each fault once more, because a busy machine needs more time
		return false
	})
	l.end()
	q.lose(0)
	t.Log(l)
	l.check(t, proxies[0].Addr())
}

// coldCounterTest has counters that only servers 0 and 1 of a quorum have stored. Then server 1 was emptied. Now server
// 0 hangs, so only servers 1 and 2 answer, and neither has the counters.
type coldCounterTest struct {
	q *testQuorum
	w *wire
}

const coldKeys = 20

func coldKey(i int) string { return fmt.Sprint("counter:cold:", i) }

// newColdCounterTest starts a quorum, and brings it into the state of a coldCounterTest. It calls emptied right after
// server 1 was emptied, while server 0 still answers and server 2 is unreachable.
func newColdCounterTest(t *testing.T, emptied func(s *quorumServer)) *coldCounterTest {
	t.Helper()
	q := startQuorum(t, 3, persistAll, 0)
	q.relaxedTimeouts = true
	x := &coldCounterTest{q, dial(t, q.countingProxies(t, 1)[0].Addr())}
	q.servers[2].relay.Down() // it never learns the counters
	for i := range coldKeys {
		eventually(t, "two servers agree", func() bool { return x.w.do("SET", coldKey(i), fmt.Sprint(i+10)) == "+OK\r\n" })
	}
	_, err := q.servers[1].Do("FLUSHALL")
	succeed(t, err)
	emptied(q.servers[1])
	succeed(t, q.servers[0].Stop())
	t.Cleanup(func() { _ = q.servers[0].Continue() })
	succeed(t, q.servers[2].relay.Up())
	return x
}

// If an emptied server gets back the keys that make it a member, without a repair, counters are lost. That shows why
// repairs are needed.
func TestCountersAreLostIfAnEmptiedServerVotes(t *testing.T) {
	t.Parallel()
	x := newColdCounterTest(t, func(s *quorumServer) {
		for _, key := range []string{identityKey, settingsKey} {
			_, err := s.Do("SET", key, s.savedKeys[key])
			succeed(t, err)
		}
	})
	for i := range coldKeys {
		var reply string
		eventually(t, "a majority answers", func() bool { reply = x.w.do("GET", coldKey(i)); return reply[0] != '-' })
		expect(t, "a counter that was forgotten", reply, "$-1\r\n")
	}
}
