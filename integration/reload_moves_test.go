package integration

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"ringmain/internal/testkit/lockcheck"
	"ringmain/internal/testkit/tier"
)

// withoutQuorum removes quorums, locks and counters from a configuration.
func withoutQuorum(text string) string { return text[:strings.Index(text, "quorums:")] }

func TestReloadAddsAndRemovesTheFirstQuorum(t *testing.T) {
	tier.Long(t)
	tier.Needs(t, tier.Race)
	servers := startRedis(t, 3, durable...)
	with := strings.Replace(quorumConfig(servers, "")+quorumCounters, "{embedded: 1}", "{embedded: 1, timeouts: {request: 2s}, health: {interval: 100ms}}", 1)
	r := startReloadable(t, withoutQuorum(with))
	w := dial(t, r.addr)
	expectReplies(t, w, [2]string{"SET counter:a 41", "+OK"}, [2]string{"SET lock:a text", "+OK"}, [2]string{"RINGMAIN LOCKS", "-ERR no locks"})
	r.refuses(with) // the quorum is not initialised
	expectReplies(t, w, [2]string{"INCR counter:a", ":42"})
	if code, said := quorumInit(t, with); code != 0 {
		t.Fatal(said)
	}
	other := startCounting(t, r.addr, "ordinary") // is not disturbed
	var counted *countingClients
	var before used
	for round := range 3 {
		r.reload(with)
		expectReplies(t, w, [2]string{"SET lock:a t NX PX 1000", "-NOQUORUM the configuration was reloaded"})
		if round == 0 {
			expectReplies(t, w, [2]string{"INCR counter:a", "-NOQUORUM this counter has not adopted"})
			_, err := r.app.AdoptCounters(t.Context(), false)
			succeed(t, err)
			expectReplies(t, w, [2]string{"GETDEL counter:a", "$2\r\n42"})
			counted = startCounting(t, r.addr, "counter:a")
		}
		eventually(t, "a lock is granted", func() bool { return w.do("SET", "lock:a", "t", "NX", "PX", "1000") == "+OK\r\n" })
		expectReplies(t, w, [2]string{"SET lock:b text", "-ERR"}, [2]string{"RINGMAIN LOCKS", "*"})
		if round == 0 {
			counted.stop(t)
		}
		expectReplies(t, w, [2]string{"INCR counter:a", fmt.Sprint(":", counted.counted.Load()+int64(round)+1)})
		r.refuses(withoutQuorum(with)) // the pool still has the earlier values
		r.force(withoutQuorum(with))
		expectReplies(t, w, [2]string{"INCR counter:a", fmt.Sprint(":", 43+round)}, [2]string{"GET lock:a", "-NOQUORUM the configuration was reloaded"})
		eventually(t, "lock:a is an ordinary key", func() bool { return w.do("GET", "lock:a") == "$4\r\ntext\r\n" })
		if round == 0 {
			before = usedNow(t)
		} else {
			before.expectAgain(t, 2)
		}
	}
	other.stop(t)
}

// Locks move between a pool and two quorums. At each move, clients still hold locks at the earlier place.
func TestLocksThatMoveAreNotGrantedTwice(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	servers := startRedis(t, 3)
	// on returns a configuration with the locks on one of the servers.
	on := func(quorum int) string {
		text := fmt.Sprintf("listeners: ['127.0.0.1:0']\nadmin: {address: ''}\nloops: 2\npools: {main: {timeouts: {request: 2s}, nodes: ['%s']}}\n", servers[0].Addr())
		if quorum > 0 {
			text += fmt.Sprintf("quorums: {q%d: {nodes: ['%s'], persistence: none, node_timeout: 400ms}}\nlocks: [{keys: 'lock:*', max_ttl: 300ms, quorum: q%[1]d}]\n",
				quorum, servers[quorum].Addr())
		}
		return text
	}
	r := startReloadable(t, on(0))
	log := lockcheck.New(func(time.Duration) time.Duration { return 0 })
	const ttl = 300 * time.Millisecond
	began := time.Now()
	var work sync.WaitGroup
	var end atomic.Bool
	var grants [4]atomic.Int64 // by step
	var step atomic.Int64
	for client := range 6 {
		w := dial(t, r.addr)
		key, name := fmt.Sprint("lock:", client%2), fmt.Sprint("client", client)
		work.Go(func() {
			for !end.Load() {
				tier.Think()
				now, sent := step.Load(), time.Since(began)
				switch reply := w.do("SET", key, name, "NX", "PX", "300"); {
				case reply == "+OK\r\n":
					log.Granted(key, name, sent, time.Since(began), ttl)
					grants[now].Add(1)
				case reply != "$-1\r\n" && !strings.HasPrefix(reply, "-NOQUORUM "):
					t.Errorf("SET returned %q", reply)
					return
				}
			}
		})
	}
	for i, quorum := range []int{0, 1, 2, 0} {
		if i > 0 {
			r.reload(on(quorum))
			step.Store(int64(i))
		}
		eventually(t, "locks are granted at the new place", func() bool { return grants[i].Load() >= 4 || t.Failed() })
	}
	end.Store(true)
	work.Wait()
	for _, overlap := range log.Overlaps() {
		t.Error(overlap)
	}
}

// `ringmain clean` deletes the ordinary keys that a quorum has taken over. Clients may have used them as locks.
func TestUndoneChangeOfLocksGrantsNoLockTwice(t *testing.T) {
	t.Parallel()
	plain := fmt.Sprintf("listeners: ['127.0.0.1:0']\nadmin: {address: ''}\nloops: 2\npools: {main: {nodes: ['%s']}}\n", startRedis(t, 1)[0].Addr())
	r := startReloadable(t, plain)
	w := dial(t, r.addr)
	expectReplies(t, w, [2]string{"SET lock:x holder1 NX PX 55000", "+OK"})
	r.reload(plain + "quorums: {toy: {embedded: 3}}\nlocks: [{keys: 'lock:*', quorum: toy}]\n")
	r.refuses(plain)
	r.reload(plain) // deletes lock:x
	expectReplies(t, w, [2]string{"SET lock:x holder2 NX PX 55000", "-NOQUORUM the configuration was reloaded"}, [2]string{"SET other text", "+OK"})
}

// The servers of a quorum store the settings that all its proxies share, so a reload must wait until these have changed there.
func TestReloadAddsPatternsToAQuorumOnceItsServersHaveThem(t *testing.T) {
	tier.Long(t)
	tier.Needs(t, tier.Race)
	t.Parallel()
	servers := startRedis(t, 3, durable...)
	before := quorumConfig(servers, "") + quorumCounters
	after := strings.Replace(before, "counters: [", "counters: [{keys: 'more:*', quorum: safe}, ", 1)
	if code, said := quorumInit(t, before, "--at-once"); code != 0 {
		t.Fatal(said)
	}
	r := startReloadable(t, before)
	w := dial(t, r.addr)
	increment(t, w, "counter:a")
	expectReplies(t, w, [2]string{"SET more:a text", "+OK"}, [2]string{"MULTI", "+OK"}, [2]string{"SET more:a x", "+QUEUED"})
	r.refuses(after)
	if code, said := quorumChange(t, before, after); code != 0 {
		t.Fatal(said)
	}
	r.reload(after)
	expectReplies(t, w, [2]string{"EXEC", "-EXECABORT"}, [2]string{"INCR more:a", ":1"}, [2]string{"INCR counter:a", ":2"})
	eventually(t, "a lock is granted", func() bool { return w.do("SET", "lock:a", "t", "NX", "PX", "1000") == "+OK\r\n" })
}

// An ordinary key stays in its pool when a quorum takes over its name. Its old value must not return when the pattern is removed.
func TestReloadBringsBackNoOldValuesOfQuorumKeys(t *testing.T) {
	tier.Needs(t, tier.Race)
	t.Parallel()
	plain := fmt.Sprintf("listeners: ['127.0.0.1:0']\nadmin: {address: ''}\nloops: 2\npools: {main: {nodes: ['%s']}}\n", startRedis(t, 1)[0].Addr())
	counters := plain + "quorums: {toy: {embedded: 3}}\ncounters: [{keys: 'c:*', quorum: toy}]\n"
	r := startReloadable(t, plain)
	w := dial(t, r.addr)
	expectReplies(t, w, [2]string{"SET c:1 old", "+OK"}, [2]string{"SET other kept", "+OK"})
	r.reload(counters)
	expectReplies(t, w, [2]string{"INCR c:1", ":1"})
	r.reload(strings.Replace(counters, "[{", "[{keys: 'd:*', quorum: toy}, {", 1)) // the embedded servers keep their data
	expectReplies(t, w, [2]string{"INCR c:1", ":2"}, [2]string{"INCR d:1", ":1"})
	r.refuses(plain)
	expectReplies(t, w, [2]string{"INCR c:1", ":3"})
	r.reload(plain)
	expectReplies(t, w, [2]string{"GET c:1", "$-1"}, [2]string{"GET other", "$4\r\nkept"})
}

// Clients send pipelines with counters, ordinary keys and locks, while quorums come and go. Each command must get its own reply.
func TestRepliesKeepTheirOrderWhileQuorumsComeAndGo(t *testing.T) {
	tier.Long(t)
	tier.Needs(t, tier.Race)
	t.Parallel()
	plain := fmt.Sprintf("listeners: ['127.0.0.1:0']\nadmin: {address: ''}\nloops: 2\npools: {main: {timeouts: {request: 2s}, nodes: ['%s']}}\n", startRedis(t, 1)[0].Addr())
	with := plain + "quorums: {toy: {embedded: 3}}\ncounters: [{keys: 'c:*', quorum: toy}]\nlocks: [{keys: 'lock:*', quorum: toy, max_ttl: 100ms, node_timeout_factor: 0.25}]\n"
	r := startReloadable(t, plain)
	var work sync.WaitGroup
	var end atomic.Bool
	var busy sync.RWMutex // each client holds it for reading during a pipeline
	for client := range 8 {
		w := dial(t, r.addr)
		pipeline := func(mark string) error {
			busy.RLock()
			defer busy.RUnlock()
			request := array("INCR", "c:1") + array("ECHO", mark) + array("SET", "lock:1", mark, "NX", "PX", "50") + array("ECHO", mark) + array("INCR", "c:2")
			if err := w.write([]byte(request)); err != nil {
				return err
			}
			for _, want := range []string{":", mark, "", mark, ":"} {
				if got, err := w.receive(); err != nil || !strings.Contains(got, want) {
					return fmt.Errorf("got %q, %v, want %q", got, err, want)
				}
			}
			return nil
		}
		work.Go(func() {
			for n := 0; !end.Load(); n++ {
				tier.Think()
				if err := pipeline(fmt.Sprint(client, "-", n)); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	waiting := dial(t, r.addr)
	for range 5 {
		r.reload(with)
		eventually(t, "a lock is granted", func() bool {
			busy.Lock() // for so short a lock, the servers get 25 ms, which the pipelines could use up
			defer busy.Unlock()
			return strings.HasPrefix(waiting.do("RINGMAIN.LOCK", "lock:held", "t", "PX", "100"), "*3\r\n:1")
		})
		r.reload(plain)
	}
	end.Store(true)
	work.Wait()
}

func TestClientThatWaitsForALockGetsAnErrorWhenItsQuorumEnds(t *testing.T) {
	tier.Needs(t, tier.Race)
	t.Parallel()
	const plain = "listeners: ['127.0.0.1:0']\nadmin: {address: ''}\nloops: 2\npools: {main: {embedded: 1}}\n"
	r := startReloadable(t, plain+"quorums: {toy: {embedded: 3}}\nlocks: [{keys: 'lock:*', quorum: toy}]\n")
	holder, waiter := dial(t, r.addr), dial(t, r.addr)
	eventually(t, "the lock is granted", func() bool { return holder.do("SET", "lock:a", "t", "NX", "PX", "60000") == "+OK\r\n" })
	if err := waiter.write([]byte(array("RINGMAIN.LOCK", "lock:a", "u", "PX", "60000", "WAIT", "60000") + array("PING"))); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the client waits", func() bool { return strings.Contains(holder.do("RINGMAIN", "LOCKS"), "waiting-here\r\n:1\r\n") })
	r.reload(plain)
	for _, want := range []string{"-NOQUORUM ", "+PONG"} {
		if got, err := waiter.receive(); err != nil || !strings.HasPrefix(got, want) {
			t.Errorf("got %q, %v, want %q", got, err, want)
		}
	}
}
