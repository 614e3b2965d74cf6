package integration

import (
	"fmt"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// changes counts the log messages about changed states of servers.
func (st *sceneTest) changes() (n int) {
	log := st.proxy.log.String()
	for _, message := range []string{"server is down", "server is up", "server is out, its", "server is used again"} {
		n += strings.Count(log, `msg="`+message)
	}
	return n
}

// downPolicies are the values of on_node_down.
var downPolicies = map[string]option{"fail": func(*config.Config) {}, "reroute": reroutes}

// After each failure, a server stays marked as down for at least twice as long as before. Keys of other servers are always
// served.
func TestAServerThatFlapsChangesItsStateSeldom(t *testing.T) {
	tier.Long(t)
	for name, policy := range downPolicies {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			flapUnderLoad(t, policy)
		})
	}
}

// flapUnderLoad lets one of three servers flap while clients read. Its state may change only a few times, and reads from the
// other servers must not fail.
func flapUnderLoad(t *testing.T, policy option) {
	flap, lasts, most := 150*time.Millisecond, 5*time.Second, 14
	if torture() {
		flap, lasts = 500*time.Millisecond, time.Minute
	}
	relay := redistest.StartRelay(t, redistest.Start(t).Addr())
	others := startRedis(t, 2)
	proxy := start(t, servers[addresser](others[0], others[1], relay), loops(2), policy, func(c *config.Config) {
		// These are the default settings, but with shorter intervals: a flap takes half an interval. The
		// timeouts can stay long, because a flapping server refuses connections at once.
		h := &mainPool(c).Health
		h.Interval, h.Hold, h.HoldMax = config.Duration(2*flap), config.Duration(2*flap), config.Duration(120*flap)
	})
	st := &sceneTest{T: t, servers: others, proxy: proxy}
	var served, failed atomic.Int64
	done, clients := make(chan struct{}), sync.WaitGroup{}
	for n := range 2 {
		key := st.keyOn(t, n)
		w := dial(t, proxy.addr)
		clients.Go(func() {
			readUntil(t, done, w, func(int) string { return key }, func(reply string) {
				if reply == "$1\r\nv\r\n" {
					served.Add(1)
				} else {
					failed.Add(1)
				}
			})
		})
	}
	// Another client also uses the flapping server, so that its failures are noticed.
	w := dial(t, proxy.addr)
	clients.Go(func() {
		readUntil(t, done, w, func(n int) string { return fmt.Sprint("any:", n) }, func(string) {})
	})
	letFlap(t, relay, flap, lasts)
	close(done)
	clients.Wait()
	if n := st.changes(); n > most || n == 0 {
		t.Errorf("the server changed its state %d times in %v, at most %d", n, lasts, most)
	}
	if failed.Load() > 0 || served.Load() < 100 {
		t.Errorf("of the others' keys %d reads were served and %d failed", served.Load(), failed.Load())
	}
	t.Logf("%d changes in %v of flapping every %v; %d reads of the others", st.changes(), lasts, flap, served.Load())
}

// letFlap alternately cuts and restores the connections of a relay, with the same time between any two changes.
func letFlap(t *testing.T, relay *redistest.Relay, between, lasts time.Duration) {
	t.Helper()
	end := time.Now().Add(lasts)
	for tick := time.NewTicker(between); time.Now().Before(end); <-tick.C {
		relay.Down()
		<-tick.C
		if err := relay.Up(); err != nil {
			t.Fatal(err)
		}
	}
}

// readUntil reads one key after the other until done is closed. key returns the name of the n-th key, and replied gets the
// replies.
func readUntil(t *testing.T, done <-chan struct{}, w *wire, key func(n int) string, replied func(string)) {
	for n := 0; ; n++ {
		tier.Think()
		select {
		case <-done:
			return
		default:
		}
		if err := w.write([]byte(array("GET", key(n)))); err != nil {
			t.Error(err)
			return
		}
		reply, err := w.receive()
		if err != nil {
			t.Error(err)
			return
		}
		replied(reply)
	}
}

// While every server is down, errors return at once and nothing accumulates. Afterwards all keys are served soon,
// with few new connections.
func TestAllServersFailAndRecover(t *testing.T) {
	tier.Long(t)
	for name, policy := range downPolicies {
		t.Run(name, func(t *testing.T) { failAndRecover(t, name, policy) })
	}
}

func failAndRecover(t *testing.T, name string, policy option) {
	var relays []addresser
	var links []*redistest.Relay
	for range 3 {
		relay := redistest.StartRelay(t, redistest.Start(t).Addr())
		relays, links = append(relays, relay), append(links, relay)
	}
	proxy := start(t, relays, loops(2), policy)
	st, w := &sceneTest{T: t, proxy: proxy}, dial(t, proxy.addr)
	for i := range 100 {
		expect(t, "SET", w.do("SET", fmt.Sprint("key:", i), "v"), "+OK\r\n")
	}
	for _, r := range links {
		r.Down()
	}
	eventually(t, "all are down", func() bool { return st.changes() == 3 })
	expectErrorsAtOnce(t, w)
	seen := make([]int, len(links))
	for i, r := range links {
		seen[i] = len(r.Links())
		if err := r.Up(); err != nil {
			t.Fatal(err)
		}
	}
	back := time.Now()
	for i := range 100 {
		eventually(t, "every key is served", func() bool {
			got := w.do("GET", fmt.Sprint("key:", i))
			return got == "$1\r\nv\r\n" || got == "$-1\r\n" && name == "reroute" // the pool may have lost it
		})
	}
	t.Logf("all keys were served %v after the servers came back", time.Since(back))
	for i, r := range links {
		// Each loop and the health checks connect, with a few attempts each.
		if n := len(r.Links()) - seen[i]; n > 12 {
			t.Errorf("server %d was connected to %d times", i, n)
		}
	}
}

// expectErrorsAtOnce sends 20,000 reads while all servers are down. They must fail soon, and must not take memory.
func expectErrorsAtOnce(t *testing.T, w *wire) {
	t.Helper()
	before, begin := heap(), time.Now()
	for range 200 {
		for i := range 100 {
			w.command("GET", fmt.Sprint("key:", i))
		}
		for _, got := range w.replies(100) {
			if !strings.HasPrefix(got, "-CLUSTERDOWN ") {
				t.Fatalf("GET: %q", got)
			}
		}
	}
	if took := time.Since(begin); tier.IsTorture() && took > testTimeout {
		t.Errorf("20,000 errors took %v", took)
	}
	if grown := int64(heap()) - int64(before); grown > 16<<20 {
		t.Errorf("memory has grown by %d bytes", grown)
	}
}

// heap returns the bytes in use.
func heap() uint64 {
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return m.HeapInuse
}
