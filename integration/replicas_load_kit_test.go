package integration

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"ringmain/internal/testkit/countercheck"
	"ringmain/internal/testkit/ledger"
	"ringmain/internal/testkit/lockcheck"
	"ringmain/internal/testkit/redistest"
)

// auditedLoad has clients on each proxy of a durable pool. In turn, each one
//
//   - sets a new key, which must exist in the end if it was acknowledged;
//   - reads or changes a counter that all share, whose history must be linearizable;
//   - tries a lock with SET NX PX, which must never have two holders.
//
// A client may wait or lose its connection, but must get no error.
type auditedLoad struct {
	t       *testing.T
	name    string // the beginning of all keys
	began   time.Time
	clients []*auditedClient
	stop    func() // waits for the clients

	counters *countercheck.Log
	locks    *lockcheck.Log
	// counterAge grows with each command on a counter. The clients use counter number counterAge/counterLife.
	counterAge atomic.Int64
	// counterCommands counts those that were answered.
	counterCommands atomic.Int64
	// disconnected counts the connections that a proxy has closed.
	disconnected atomic.Int64
}

const (
	// A counter is used for counterLife commands. One without a reply counts as unknownAge, because it makes the check much slower.
	counterLife, unknownAge = 200, 50
	auditedLocks            = 64
	auditedLockTTL          = 2 * time.Second
	// clientPatience is how long a client waits for a reply. It then connects again, so that it also asks a proxy that is cut off.
	clientPatience = 2 * time.Second
)

// auditedClient is used by one goroutine. Only rounds may be read meanwhile.
type auditedClient struct {
	load    *auditedLoad
	number  int
	proxy   *deployed
	rng     *rand.Rand
	conn    *redistest.Conn // nil: it is not connected
	written []any           // the keys that were acknowledged
	rounds  atomic.Int64    // in which all commands were answered
}

// auditedLoads counts the loads, so that each has keys of its own.
var auditedLoads atomic.Int64

// beginAudit starts at least four clients.
func beginAudit(t *testing.T, proxies []*deployed) *auditedLoad {
	number := auditedLoads.Add(1)
	l := &auditedLoad{t: t, name: fmt.Sprint("load", number), began: time.Now(), counters: countercheck.New()}
	l.locks = lockcheck.New(func(time.Duration) time.Duration { return 0 })
	done := make(chan struct{})
	var running sync.WaitGroup
	for i := range max(4, len(proxies)) {
		c := &auditedClient{load: l, number: i, proxy: proxies[i%len(proxies)], rng: ledger.Random(uint64(number), i)}
		l.clients = append(l.clients, c)
		running.Go(func() { c.run(done) })
	}
	l.stop = sync.OnceFunc(func() {
		close(done)
		running.Wait()
	})
	t.Cleanup(l.stop)
	return l
}

func (l *auditedLoad) now() time.Duration { return time.Since(l.began) }

func (l *auditedLoad) counterKey(n int64) string { return fmt.Sprint(l.name, ":counter:", n) }

func (c *auditedClient) run(done <-chan struct{}) {
	defer c.disconnect()
	pace := time.NewTicker(10 * time.Millisecond)
	defer pace.Stop()
	for n := 0; ; n++ {
		select {
		case <-done:
			return
		case <-pace.C:
		}
		if c.conn == nil {
			c.conn, _ = redistest.Dial(c.proxy.Addr(), clientPatience)
		}
		if c.conn == nil {
			continue
		}
		err := c.round(n)
		if _, isReply := errors.AsType[redistest.Error](err); isReply {
			c.load.t.Errorf("client %d of the proxy at %s: %v", c.number, c.proxy.Addr(), err)
			return
		}
		if err != nil {
			if !errors.Is(err, os.ErrDeadlineExceeded) {
				c.load.disconnected.Add(1)
			}
			c.disconnect()
			continue
		}
		c.rounds.Add(1)
	}
}

func (c *auditedClient) disconnect() {
	if c.conn != nil {
		_ = c.conn.Close()
		c.conn = nil
	}
}

func (c *auditedClient) do(args ...any) (any, error) {
	_ = c.conn.SetDeadline(time.Now().Add(clientPatience)) // Do fails, too
	return c.conn.Do(args...)
}

// round takes its steps in a random order, so that a client whose writes hang also reads.
func (c *auditedClient) round(n int) error {
	steps := []func(int) error{c.write, c.count, c.lock}
	for _, i := range c.rng.Perm(len(steps)) {
		if err := steps[i](n); err != nil {
			return err
		}
	}
	return nil
}

func (c *auditedClient) write(n int) error {
	key := fmt.Sprint(c.load.name, ":written:", c.number, ":", n)
	_, err := c.do("SET", key, n)
	if err == nil {
		c.written = append(c.written, key)
	}
	return err
}

// count records no outcome for a command without a reply, so it may take effect at any later time.
func (c *auditedClient) count(int) error {
	l := c.load
	key := l.counterKey(l.counterAge.Add(1) / counterLife)
	verb := []string{"get", "get", "incr", "set"}[c.rng.IntN(4)]
	value := c.rng.Int64N(1 << 40)
	args := []any{verb, key}
	if verb == "set" {
		args = append(args, value)
	}
	call := l.counters.Send(l.now(), c.number, verb, key, value)
	reply, err := c.do(args...)
	if err != nil {
		l.counterAge.Add(unknownAge)
		return err
	}
	call.Replied(l.now(), reply)
	l.counterCommands.Add(1)
	return nil
}

// lock releases half of the locks that it gets, and keeps the others until they expire.
func (c *auditedClient) lock(n int) error {
	const rounding = 50 * time.Millisecond // a server's clock is coarse
	l := c.load
	key := fmt.Sprint(l.name, ":lock:", c.rng.IntN(auditedLocks))
	token := fmt.Sprint(c.number, ":", n)
	sent := l.now()
	reply, err := c.do("SET", key, token, "NX", "PX", auditedLockTTL.Milliseconds())
	if reply != "OK" {
		return err
	}
	hold := l.locks.Granted(key, token, sent, l.now(), auditedLockTTL-rounding)
	if c.rng.IntN(2) == 0 {
		hold.Ended(l.now())
		_, err = c.do("EVAL", releaseScript, 1, key, token)
	}
	return err
}

// awaitProgress waits until the clients of these proxies have had some more commands answered.
func (l *auditedLoad) awaitProgress(proxies []*deployed) {
	l.t.Helper()
	goals := map[*auditedClient]int64{}
	for _, c := range l.clients {
		if slices.Contains(proxies, c.proxy) {
			goals[c] = c.rounds.Load() + 10
		}
	}
	for c, goal := range goals {
		c.proxy.await("the clients are served by "+c.proxy.Addr(), func() bool { return c.rounds.Load() >= goal || l.t.Failed() })
	}
}

// check stops the clients, reads all their keys through a proxy, and reports what is lost or inconsistent.
func (l *auditedLoad) check(through *deployed) {
	l.t.Helper()
	l.stop()
	ask := func(args ...any) (reply any) {
		through.await("the proxy answers "+args[0].(string), func() bool {
			var err error
			reply, err = through.Do(args...)
			return err == nil
		})
		return reply
	}
	for _, c := range l.clients {
		lost := len(c.written)
		for keys := range slices.Chunk(c.written, 500) {
			lost -= int(ask(append([]any{"EXISTS"}, keys...)...).(int64))
		}
		if lost > 0 {
			l.t.Errorf("%d of the %d acknowledged writes of client %d are lost", lost, len(c.written), c.number)
		}
	}
	for n := range l.counterAge.Load()/counterLife + 1 {
		call := l.counters.Send(l.now(), len(l.clients), "get", l.counterKey(n), 0)
		reply := ask("GET", l.counterKey(n))
		call.Replied(l.now(), reply)
	}
	if err := l.counters.Check(4 * testTimeout); err != nil {
		l.t.Error(err)
	}
	for _, overlap := range l.locks.Overlaps() {
		l.t.Error(overlap)
	}
	if l.locks.Grants() == 0 {
		l.t.Error("no lock was granted")
	}
}

// deleteWritten deletes the keys of the acknowledged writes after check, and returns their number.
func (l *auditedLoad) deleteWritten(through *deployed) (keys int) {
	l.t.Helper()
	for _, c := range l.clients {
		keys += len(c.written)
		for chunk := range slices.Chunk(c.written, 500) {
			through.await("the proxy answers DEL", func() bool {
				_, err := through.Do(append([]any{"DEL"}, chunk...)...)
				return err == nil
			})
		}
	}
	return keys
}

// audited runs an auditedLoad before, during and after an event, and ends the test if it finds a fault. In the end, all replicas must be
// in sync. The event can call served to wait until the clients of all proxies that are present have made progress.
func (p *replicatedPool) audited(what string, event func(served func())) *auditedLoad {
	p.t.Helper()
	p.t.Log(time.Now().Format("15:04:05.000 "), what)
	load := beginAudit(p.t, p.proxies)
	served := func() { load.awaitProgress(p.present()) }
	served()
	event(served)
	p.awaitInSync()
	served()
	load.check(p.last())
	if p.t.Failed() {
		p.t.Fatal("this was when " + what)
	}
	return load
}
