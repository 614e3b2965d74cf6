package integration

import (
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"ringmain/internal/testkit/tier"
)

// countingClients increment one counter until stop is called, which checks that each increment was counted exactly once.
type countingClients struct {
	addr    string
	key     string
	work    sync.WaitGroup
	end     atomic.Bool
	counted atomic.Int64
}

func startCounting(t *testing.T, addr, key string) *countingClients {
	c := &countingClients{addr: addr, key: key}
	for range 4 {
		w := dial(t, addr)
		c.work.Go(func() {
			last := 0
			for !c.end.Load() {
				tier.Think()
				reply := w.do("INCR", key)
				n, err := strconv.Atoi(strings.Trim(reply, ":\r\n"))
				if err != nil || n <= last {
					t.Errorf("INCR %s returned %q after %d", key, reply, last)
					return
				}
				last = n
				c.counted.Add(1)
			}
		})
	}
	return c
}

// stop ends the clients and checks the counter.
func (c *countingClients) stop(t *testing.T) {
	t.Helper()
	c.end.Store(true)
	c.work.Wait()
	n := strconv.FormatInt(c.counted.Load(), 10)
	if got := dial(t, c.addr).do("GET", c.key); got != "$"+strconv.Itoa(len(n))+"\r\n"+n+"\r\n" {
		t.Errorf("GET %s returned %q after %s increments", c.key, got, n)
	}
}

// expectReplies sends commands and compares the beginnings of their replies.
func expectReplies(t *testing.T, w *wire, commands ...[2]string) {
	t.Helper()
	for _, c := range commands {
		if got := w.do(strings.Fields(c[0])...); !strings.HasPrefix(got, c[1]) {
			t.Errorf("%s returned %q, want %q", c[0], got, c[1])
		}
	}
}

func TestReloadChangesSettingsOfLocksAndCounters(t *testing.T) {
	tier.Long(t)
	tier.Needs(t, tier.Race)
	t.Parallel()
	servers := startRedis(t, 3, durable...)
	before := strings.Replace(quorumConfig(servers, "")+quorumCounters, "max_ttl: 1s", "max_ttl: 1m", 1)
	if code, said := quorumInit(t, before, "--at-once"); code != 0 {
		t.Fatal(said)
	}
	r := startReloadable(t, before)
	w := dial(t, r.addr)
	eventually(t, "a lock is granted", func() bool { return w.do("SET", "lock:held", "t", "NX", "PX", "60000") == "+OK\r\n" })
	increment(t, w, "counter:start")
	counting := startCounting(t, r.addr, "counter:busy")
	expectReplies(t, w, [2]string{"SETNX lock:a t", "-ERR lock keys need a TTL"}, [2]string{"DEL lock:held", "-ERR DEL is not supported"})

	after := strings.Replace(before, "max_ttl: 1m", "max_ttl: 1m, allow_del: true, default_ttl: 30s, fencing: off", 1)
	after = strings.Replace(after, "'counter:*'", "'counter:*', max_batch: 1, read: identity, max_keys: 1", 1)
	for range 5 {
		r.reload(after)
		expectReplies(t, w,
			[2]string{"SETNX lock:held u", ":0"}, [2]string{"SETNX lock:a t", ":1"}, [2]string{"DEL lock:a", ":1"},
			[2]string{"RINGMAIN.FENCE lock:held t", "-ERR there are no fencing numbers"}, [2]string{"INCR counter:new", "-"})
		r.reload(before)
		expectReplies(t, w, [2]string{"SETNX lock:a t", "-ERR lock keys need a TTL"}, [2]string{"DEL lock:held", "-ERR DEL is not supported"},
			[2]string{"GET lock:held", "$1\r\nt\r\n"})
	}
	counting.stop(t)
	r.refuses(strings.Replace(before, "max_ttl: 1m", "max_ttl: 2m", 1))
}
