package integration

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"ringmain/internal/testkit/tier"
)

const (
	// watchGrace is how long the manual lets a transaction take before a planned change.
	watchGrace = 250 * time.Millisecond
	watchLost  = "-EXECABORT Transaction discarded because its WATCH was lost"
	execOfSet  = "*1\r\n+OK\r\n"
)

// exchange sends requests, and returns the last of their n replies, or the error as text. It skips pushes.
func (w *wire) exchange(requests string, n int) (reply string) {
	_ = w.SetDeadline(time.Now().Add(testTimeout))
	_, err := w.Write([]byte(requests))
	for n > 0 && err == nil {
		if reply, err = w.receive(); !strings.HasPrefix(reply, ">") {
			n--
		}
	}
	if err != nil {
		return err.Error()
	}
	return reply
}

// commit sets a key in a transaction, and returns the reply to EXEC.
func (w *wire) commit(key string) string { return w.exchange("MULTI\r\nSET "+key+" v\r\nEXEC\r\n", 3) }

// expectTransactionsFinish makes a change while clients, one of them with tracking, watch and set keys that nobody else uses. lost is
// the beginning of the reply to a transaction that a busy machine has delayed beyond the grace.
func expectTransactionsFinish(t *testing.T, address, what, lost string, change func()) {
	t.Helper()
	var clients sync.WaitGroup
	var stop atomic.Bool
	defer clients.Wait()
	defer stop.Store(true)
	for c := range 4 {
		w := dial(t, address)
		if c == 0 {
			w.exchange("HELLO 3\r\nCLIENT TRACKING ON\r\n", 2)
		}
		clients.Add(1)
		go func() {
			defer clients.Done()
			defer w.Close()
			for i := 0; !stop.Load(); i++ {
				key, began := fmt.Sprint("job:", c, ":", i%50), time.Now()
				w.exchange("WATCH "+key+"\r\n", 1)
				time.Sleep(10 * time.Millisecond) // the application's work
				w.exchange("EXISTS "+key+"\r\n", 1)
				reply := strings.Replace(w.commit(key), "_\r\n", "*-1\r\n", 1)
				late := strings.HasPrefix(reply, lost) && time.Since(began) >= watchGrace && !tier.IsTorture()
				if reply != execOfSet && !late {
					t.Errorf("%s: client %d gets %q from EXEC after %v", what, c, reply, time.Since(began))
					return
				}
			}
		}()
	}
	change()
}

func TestShortTransactionsFinishBeforeAPlannedChange(t *testing.T) {
	withBothTopologies(t, func(t *testing.T, proxies proxyCount) {
		const setting = "hand_over: true"
		p := startReplicated(t, proxies, []int{2}, setting)
		a := p.nodes[0]
		during := func(what string, change func()) {
			expectTransactionsFinish(t, p.last().Addr(), what, watchLost, func() {
				change()
				p.awaitInSync()
			})
		}
		during("a failover", func() { p.undergo(a, primarySwitched) })
		during("an announced stop", func() {
			primary, _ := p.pair(a)
			execute(t, primary.Server, "CONFIG", "SET", "replica-priority", "0")
			p.awaitReplaced(a, primary)
			execute(t, primary.Server, "CONFIG", "SET", "replica-priority", "100")
		})
		a.servers = append(a.servers, p.newServer())
		during("a new replica", func() { p.change(linesOf(a), setting) })
		p.nodes = append(p.nodes, p.newNode("b", 2))
		during("a move", func() { p.change(linesOf(p.nodes...), setting) })
	})
}

func TestShortTransactionsFinishBeforeAReloadOfAPassThroughPool(t *testing.T) {
	tier.Needs(t, tier.Race)
	redis := startRedis(t, 2)
	main := "nodes: ['" + redis[0].Addr() + "']"
	r := startReloadable(t, leaving(main, redis[1:]))
	expectTransactionsFinish(t, r.addr, "a new route", "*-1\r\n", func() {
		eventually(t, "transactions are running", func() bool { return calls(t, redis[0], "exec") > 8 })
		r.reload(leaving(main, redis[1:], "job: p0"))
	})
}

func TestWatchesOutlastChangesThatLeaveTheirKeys(t *testing.T) {
	withBothTopologies(t, func(t *testing.T, proxies proxyCount) {
		const setting = "on_node_down: wait"
		p := startReplicated(t, proxies, []int{1}, setting)
		a, writer := p.nodes[0], dial(t, p.Addr())
		across := func(what string, change func()) {
			var watchers []*wire
			for i := range 24 {
				watchers = append(watchers, dial(t, p.last().Addr()))
				expect(t, "SET", writer.do("SET", fmt.Sprint("key", i), "old"), "+OK\r\n")
				expect(t, "WATCH", watchers[i].do("WATCH", fmt.Sprint("key", i)), "+OK\r\n")
			}
			change()
			p.change(linesOf(p.nodes...), setting)
			p.awaitInSync()
			for i, w := range watchers {
				key, want := fmt.Sprint("key", i), execOfSet
				if i%2 == 0 {
					expect(t, "SET", writer.do("SET", key, "changed"), "+OK\r\n")
					want = "*-1\r\n"
				}
				if len(p.nodes) > 1 && execute(t, p.nodes[1].servers[0].Server, "EXISTS", key) == int64(1) {
					want = watchLost
				}
				expectBeginning(t, "EXEC after "+what, w.commit(key), want)
			}
		}
		across("a first replica", func() { a.servers = append(a.servers, p.newServer()) })
		across("its removal", func() { a.servers = a.servers[:1] })
		across("a move", func() { p.nodes = append(p.nodes, p.newNode("b", 1)) })
	})
}
