package simtest

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"ringmain/internal/ioloop"
	"ringmain/internal/metric"
	"ringmain/internal/testkit/tier"
	"ringmain/proxy"
	"ringmain/proxy/replica"
	"ringmain/resp"
	"ringmain/router"
)

const (
	hedgingPrimaries = 2
	hedgingReplicas  = 2 // of each primary
	staticKeys       = 40
)

// newHedgingScene starts a proxy whose late reads go to a second replica, too. All servers have the static keys, which
// nobody changes, so every server gives the same reply to a read of them.
func newHedgingScene(seed uint64, trace io.Writer, t tap) *scene {
	settings := replica.HedgeSettings{Percent: 20}
	if seed%3 > 0 { // otherwise, the 99th percentile
		settings.After = time.Duration(2+seed%7) * time.Millisecond
	}
	s := newScene(seed, trace, options{servers: hedgingPrimaries * (1 + hedgingReplicas), loops: 1 + int(seed%2), tap: t,
		configure: func(_ *scene, cfg *proxy.Config, pool router.Pool) {
			pool.Servers = pool.Servers[:hedgingPrimaries]
			cfg.Snapshot = snapshotOf(pool)
			cfg.Hedges = map[string]replica.HedgeSettings{"main": settings}
			for i := range int32(hedgingPrimaries) {
				first := int32(hedgingPrimaries) + i*hedgingReplicas
				readers := []int32{first, first + 1}
				if seed%5 == 0 { // reads: any
					readers = append(readers, i)
				}
				cfg.Readers = append(cfg.Readers, readers)
			}
		}})
	for i, host := range s.servers {
		for key := range staticKeys {
			host.Set(0, "static:"+strconv.Itoa(key), "value "+strconv.Itoa(key))
		}
		for _, core := range s.cores {
			core.Servers.SetDown(i, "") // the first health check
		}
	}
	return s
}

// newHedgingClient makes a client that pipelines n commands: reads of static keys, and writes of its own keys.
func newHedgingClient(s *scene, number, n int) *pipeliner {
	t := &pipeliner{s: s, address: proxyAddress(number % len(s.loops))}
	single, rng := newTwin(s), s.w.Rand()
	for key := range staticKeys {
		single.reply([]string{"SET", "static:" + strconv.Itoa(key), "value " + strconv.Itoa(key)})
	}
	static := func() string { return "static:" + strconv.Itoa(rng.IntN(staticKeys+2)) } // two of them do not exist
	for range n {
		args := []string{"GET", static()}
		switch rng.IntN(12) {
		case 0, 1:
			args = []string{"MGET", static(), static(), static(), static()}
		case 2:
			args = []string{"EXISTS", static(), static(), static()}
		case 3:
			args = []string{"STRLEN", static()}
		case 4:
			args = []string{"LRANGE", static(), "0", "-1"} // an error
		case 5, 6:
			args = []string{"INCR", fmt.Sprintf("n:%d:%d", number, rng.IntN(4))}
		case 7:
			args = []string{"APPEND", fmt.Sprintf("t:%d:%d", number, rng.IntN(4)), "x"}
		}
		t.request = resp.AppendCommand(t.request, args...)
		t.expected = append(t.expected, exchange{args: args, reply: single.reply(args)})
	}
	return t
}

var readOnFailingReplica = exempt("connections to replicas break, and the read's error names a replica",
	"docs/guarantees.md", "A read that is pending on a failing replica returns `CLUSTERDOWN`")

// allowLostReads makes the client accept that reads fail, because connections to replicas break.
func (t *pipeliner) allowLostReads() {
	t.judge = func(number int, reply []byte) error {
		want := &t.expected[number]
		isWrite := want.args[0] == "INCR" || want.args[0] == "APPEND"
		isNamed := func(replica *server) bool { return bytes.Contains(reply, []byte(replica.Address())) }
		isLost := bytes.HasPrefix(reply, []byte("-CLUSTERDOWN ")) && slices.ContainsFunc(t.s.servers[hedgingPrimaries:], isNamed)
		if bytes.Equal(reply, want.reply) || readOnFailingReplica.when(!isWrite && isLost) {
			return nil
		}
		return fmt.Errorf("reply %d, to %q, is %q, want %q", number+1, want.args, reply, want.reply)
	}
}

// pauseServers pauses one server after the other, for less than the timeout of requests, until done returns true. If breaks
// is set, it also breaks connections to replicas.
func (s *scene) pauseServers(breaks bool, done func() bool) {
	if done() {
		return
	}
	if breaks && s.w.Rand().IntN(3) == 0 {
		replicas := s.servers[hedgingPrimaries:]
		s.w.ResetOne(proxyHost, replicas[s.w.Rand().IntN(len(replicas))].Loop.Host())
	}
	loop := s.servers[s.w.Rand().IntN(len(s.servers))].Loop
	loop.Pause()
	s.chaos.After(s.between(time.Millisecond, requestTimeout/4), func() {
		loop.Resume()
		s.chaos.After(s.between(0, 5*time.Millisecond), func() { s.pauseServers(breaks, done) })
	})
}

// readWithSlowServers runs clients that pipeline commands while servers pause. It returns the counts of late reads.
func readWithSlowServers(seed uint64, trace io.Writer, t tap) (late metric.Hedges, err error) {
	s := newHedgingScene(seed, trace, t)
	s.run(100 * time.Millisecond) // to connect
	breaks := seed%4 == 1
	var all []*pipeliner
	for i := range 4 {
		c := newHedgingClient(s, i, 400)
		if breaks {
			c.allowLostReads()
		}
		all = append(all, c)
		c.start()
	}
	done := func() bool {
		for _, c := range all {
			if c.fault == nil && c.next < len(c.expected) {
				return false
			}
		}
		return true
	}
	s.pauseServers(breaks, done)
	if !s.w.RunUntil(done, time.Minute) {
		return late, fmt.Errorf("after a minute, replies are missing")
	}
	s.run(time.Second) // to catch surplus replies
	cut := uint64(0)   // clients that were disconnected because the rest of a reply was lost
	for _, core := range s.cores {
		stats := core.Stats()
		cut += stats.Cut[metric.CutLostReply]
		for i := range stats.Servers {
			late.Add(&stats.Servers[i].Hedges)
		}
	}
	for i, c := range all {
		switch {
		case c.fault == nil:
			c.conn.CloseAfterFlush()
		case cut > 0 && errors.Is(c.fault, syscall.ECONNRESET):
			cut--
		default:
			return late, fmt.Errorf("client %d: %w", i, c.fault)
		}
	}
	s.run(time.Second)
	return late, s.idle()
}

func TestLateReadsGetTheFirstReplyAndAllRepliesStayInOrder(t *testing.T) {
	var sent, won atomic.Uint64
	explore(t, tier.Seeds(100, 10_000), func(seed uint64, trace io.Writer) error {
		late, err := readWithSlowServers(seed, trace, nil)
		sent.Add(late.Sent)
		won.Add(late.Won)
		return err
	})
	t.Logf("%d reads were sent to a second replica, which replied first to %d", sent.Load(), won.Load())
	if _, _, replay := oneSeed(t); !replay && (won.Load() < 100 || won.Load() == sent.Load()) {
		t.Error("too few reads were late to prove anything")
	}
}

// writeHedger is a connection to a server with a deliberate mistake: it sends a late INCR a second time, and uses the first
// reply. It implements ioloop.Handler towards the network and ioloop.Conn towards the core.
type writeHedger struct {
	ioloop.Handler
	ioConn
	loop    ioloop.Loop
	framer  resp.Framer
	pending []*hedgedWrite // in the order of the replies to come
}

// hedgedWrite is a request, or its copy.
type hedgedWrite struct{ answered, surplus bool }

// hedgeWrites is a tap with writeHedgers.
func hedgeWrites(loop ioloop.Loop, _ string, h ioloop.Handler) ioloop.Handler {
	return &writeHedger{Handler: h, loop: loop}
}

func (m *writeHedger) Opened(c ioloop.Conn, err error) {
	m.ioConn = c
	if err != nil {
		m.Handler.Opened(nil, err)
		return
	}
	m.Handler.Opened(m, nil)
}

func (m *writeHedger) Write(b []byte) {
	eachRequest(b, func(raw []byte, args [][]byte) {
		request := &hedgedWrite{}
		m.pending = append(m.pending, request)
		if string(args[0]) != "INCR" {
			return
		}
		again := append([]byte(nil), raw...)
		m.loop.After(5*time.Millisecond, func() {
			if !request.answered {
				m.pending = append(m.pending, &hedgedWrite{surplus: true})
				m.ioConn.Write(again)
			}
		})
	})
	m.ioConn.Write(b)
}

func (m *writeHedger) Data(b []byte) int {
	for rest := b; len(rest) > 0; {
		n, last, err := m.framer.Scan(rest)
		if err != nil {
			panic(err)
		}
		if !m.pending[0].surplus {
			m.Handler.Data(rest[:n])
		}
		if rest = rest[n:]; last {
			m.pending[0].answered = true
			m.pending = m.pending[1:]
		}
	}
	return len(b)
}

func TestAProxyThatSendsLateWritesTwiceIsCaught(t *testing.T) {
	const within = 10
	seed, err := firstFailure(within, func(seed uint64, trace io.Writer) error {
		_, err := readWithSlowServers(seed, trace, hedgeWrites)
		return err
	})
	if err == nil || seed == 0 {
		t.Fatalf("not caught in %d seeds", within)
	}
	t.Logf("seed %d: %v", seed, err)
}
