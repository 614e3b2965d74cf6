package integration

import (
	"fmt"
	"math/rand/v2"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// torture reports whether tests run with their large budgets.
func torture() bool { return os.Getenv("RINGMAIN_TORTURE") != "" }

// count sums up the replies to the increments of one key.
type count struct{ acknowledged, uncertain, refused atomic.Int64 }

// incrementer is a client that increments keys. It never sends a command twice.
type incrementer struct {
	addr   string
	counts []count // by key
	rng    *rand.Rand
	stop   <-chan struct{}
}

func counterKey(i int) string { return "counter:" + strconv.Itoa(i) }

// run increments keys until stop is closed. It returns an error after an impossible reply.
func (c *incrementer) run() error {
	for {
		conn, err := redistest.Dial(c.addr, 0)
		if err != nil {
			return err
		}
		err = c.use(conn)
		_ = conn.Close()
		if err != nil {
			return err
		}
		select {
		case <-c.stop:
			return nil
		default:
		}
	}
}

// use increments keys on one connection until it breaks or stop is closed.
func (c *incrementer) use(conn *redistest.Conn) error {
	for {
		select {
		case <-c.stop:
			return nil
		default:
		}
		i := c.rng.IntN(len(c.counts))
		if err := conn.SetDeadline(time.Now().Add(testTimeout)); err != nil {
			return err
		}
		if c.rng.IntN(500) == 0 { // disconnects without waiting for the reply
			c.counts[i].uncertain.Add(1)
			_ = conn.Send("INCR", counterKey(i))
			_ = conn.Flush()
			return nil
		}
		v, err := conn.Do("INCR", counterKey(i))
		reply, isReply := err.(redistest.Error)
		switch {
		case err == nil:
			if _, ok := v.(int64); !ok {
				return fmt.Errorf("INCR was answered %#v", v)
			}
			c.counts[i].acknowledged.Add(1)
		case !isReply:
			return fmt.Errorf("the connection was closed without a reason: %w", err)
		case strings.HasPrefix(string(reply), "UNCERTAIN "):
			c.counts[i].uncertain.Add(1)
		default: // not executed
			c.counts[i].refused.Add(1)
			<-time.After(time.Millisecond) // leaves the CPU to clients whose server is up
		}
	}
}

// relayedServer is a server behind a relay.
type relayedServer struct {
	*redistest.Server
	relay *redistest.Relay
}

// injectFault injects a random fault and undoes it.
func (p *relayedServer) injectFault(rng *rand.Rand) error {
	pause := func() { <-time.After(time.Duration(20+rng.IntN(400)) * time.Millisecond) }
	switch rng.IntN(6) {
	case 0, 1:
		p.Kill()
		pause()
		return p.Restart()
	case 2:
		if _, err := p.Do("CLIENT", "KILL", "TYPE", "normal"); err != nil {
			return err
		}
	case 3:
		for _, l := range live(p.relay) {
			l.Reset()
		}
	case 4:
		p.relay.Refuse()
		for _, l := range live(p.relay) {
			l.Cut()
		}
		pause()
		return p.relay.Up()
	case 5:
		d := redistest.Direction(rng.IntN(2))
		held := live(p.relay)
		for _, l := range held {
			l.Hold(d)
		}
		pause()
		for _, l := range held {
			l.Release(d)
		}
	}
	pause()
	return nil
}

// live returns the connections through a relay that have not ended.
func live(r *redistest.Relay) (out []*redistest.Link) {
	for _, l := range r.Links() {
		select {
		case <-l.Done():
		default:
			out = append(out, l)
		}
	}
	return out
}

func TestIncrementsAreExecutedAtMostOnceUnderFaults(t *testing.T) {
	tier.Long(t)
	lasts := 6 * time.Second
	if torture() {
		lasts = time.Minute
	}
	for _, n := range []int{1, 2} {
		t.Run(fmt.Sprintf("%d loops", n), func(t *testing.T) {
			t.Parallel()
			incrementUnderFaults(t, n, lasts)
		})
	}
}

// startRelayedServers starts n servers that keep everything that they have acknowledged. addresses are those of the relays.
func startRelayedServers(t *testing.T, n int) (list []*relayedServer, addresses []addresser) {
	t.Helper()
	for _, s := range startRedis(t, n, durable...) {
		relay := redistest.StartRelay(t, s.Addr())
		list, addresses = append(list, &relayedServer{s, relay}), append(addresses, relay)
	}
	return list, addresses
}

// incrementUnderFaults lets clients increment keys while the servers fail, each in a random way. Then it compares the
// values on the servers with the replies.
func incrementUnderFaults(t *testing.T, loopCount int, lasts time.Duration) {
	const clients, keys = 64, 24
	relayedServers, addresses := startRelayedServers(t, 3)
	r := start(t, addresses, loops(loopCount), requestTimeout(200*time.Millisecond), probeTimeout(500*time.Millisecond))
	counts := make([]count, keys)
	stop, failed := make(chan struct{}), make(chan error, clients+len(relayedServers))
	var load, faults sync.WaitGroup
	for i := range clients {
		c := &incrementer{r.Addr(), counts, rand.New(rand.NewPCG(uint64(i), 1)), stop}
		load.Go(func() {
			if err := c.run(); err != nil {
				failed <- err
			}
		})
	}
	begin := time.Now()
	goesOn := func() bool { // on a busy machine, the test lasts until enough has happened
		past := time.Since(begin)
		return past < lasts || past < lasts+testTimeout && !enough(counts)
	}
	var suffered atomic.Int64
	for i, p := range relayedServers {
		rng := rand.New(rand.NewPCG(uint64(i), 2))
		faults.Go(func() {
			for ; goesOn(); suffered.Add(1) {
				if err := p.injectFault(rng); err != nil {
					failed <- err
					return
				}
			}
		})
	}
	faults.Wait()
	close(stop)
	load.Wait()
	close(failed)
	for err := range failed {
		t.Error(err)
	}
	r.stop()
	for _, p := range relayedServers { // waits until commands in flight have arrived
		for _, l := range live(p.relay) {
			<-l.Done()
		}
	}
	t.Logf("%d faults", suffered.Load())
	checkCounts(t, relayedServers, counts)
}

// enough reports whether enough has happened to prove anything.
func enough(counts []count) bool {
	var acknowledged, uncertain, refused int64
	for i := range counts {
		c := &counts[i]
		acknowledged += c.acknowledged.Load()
		uncertain += c.uncertain.Load()
		refused += c.refused.Load()
	}
	return acknowledged >= 200 && uncertain >= 20 && refused >= 20
}

// checkCounts compares the replies with the values on the servers.
func checkCounts(t *testing.T, relayedServers []*relayedServer, counts []count) {
	var acknowledged, uncertain, refused int64
	for i := range counts {
		c := &counts[i]
		var stored int64
		for _, p := range relayedServers {
			v, err := p.Do("GET", counterKey(i))
			if err != nil {
				t.Fatal(err)
			}
			if text, ok := v.(string); ok {
				n, err := strconv.ParseInt(text, 10, 64)
				if err != nil {
					t.Fatal(err)
				}
				stored += n
			}
		}
		if a, u := c.acknowledged.Load(), c.uncertain.Load(); stored < a || stored > a+u {
			t.Errorf("%s is %d, of which %d increments are acknowledged and %d uncertain", counterKey(i), stored, a, u)
		}
		acknowledged += c.acknowledged.Load()
		uncertain += c.uncertain.Load()
		refused += c.refused.Load()
	}
	t.Logf("%d increments acknowledged, %d uncertain, %d refused", acknowledged, uncertain, refused)
	if !enough(counts) {
		t.Error("too little happened to prove anything")
	}
}
