package simtest

import (
	"bytes"
	"fmt"
	"io"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"ringmain/internal/backend"
	"ringmain/internal/ioloop"
	"ringmain/proxy"
	"ringmain/proxy/fairness"
	"ringmain/router"
)

// lateWriteAudit checks that no server executes a write after its client has got an error, unless the error allows this.
// The client may then write the key again through any other process. Values are unique, and identify writes.
type lateWriteAudit struct {
	ended                  map[string]string // the error for each write that must not be executed any more
	confirmed, unconfirmed int               // UNCERTAIN replies
	fault                  error
}

var killUnconfirmed = exempt("the write's own error says that it may still be executed",
	"docs/guarantees.md", "If the server does not confirm that, the error ends in `or may still be executed`.")

func (a *lateWriteAudit) replied(args []string, reply []byte) {
	switch {
	case args[0] != "SET" || !bytes.HasPrefix(reply, []byte("-")):
	case killUnconfirmed.when(bytes.Contains(reply, []byte("may still be executed"))):
		a.unconfirmed++
	default:
		a.ended[args[2]] = string(reply)
		if bytes.HasPrefix(reply, []byte("-UNCERTAIN ")) {
			a.confirmed++
		}
	}
}

func (a *lateWriteAudit) executed(_ *server, _ int64, args [][]byte) {
	if !bytes.EqualFold(args[0], []byte("SET")) || a.fault != nil {
		return
	}
	if reply, ended := a.ended[string(args[2])]; ended {
		a.fault = fmt.Errorf("the server executes the write of %s after its client has got %q", args[2], reply)
	}
}

// processes is a scene with two Ringmain processes that share nothing but their servers.
type processes struct {
	*scene
	holdConns
	cfg    *proxy.Config // of the first process
	mutant lateWriteMutant
}

// lateWriteMutant is a deliberate bug. The zero value has none.
type lateWriteMutant struct {
	noWait bool // clients get UNCERTAIN before the server has confirmed the kill
	noKill bool // the server confirms the kill of another connection
}

func newProcesses(seed uint64, trace io.Writer, m lateWriteMutant) *processes {
	p := &processes{mutant: m}
	p.scene = newScene(seed, trace, options{servers: 2, loops: 1, tap: p.taps(),
		configure: func(_ *scene, cfg *proxy.Config, pool router.Pool) {
			p.cfg, cfg.Snapshot = cfg, snapshotOf(pool)
			for _, opt := range cfg.Backends {
				opt.FailAtOnce = m.noWait
			}
		}})
	return p
}

func (p *processes) taps() tap {
	if p.mutant.noKill {
		return both(noKill, p.holdConns.tap)
	}
	return p.holdConns.tap
}

// startSecond starts the second process, which listens at proxyAddress(1).
func (p *processes) startSecond() {
	cfg := *p.cfg
	cfg.Memory, cfg.Peers, cfg.Local, cfg.Backends = fairness.NewMemory(1<<30, 1), &proxy.Peers{}, p.answers(), nil
	for _, first := range p.cfg.Backends {
		opt := *first
		opt.Facts, opt.Fence = &backend.Facts{}, &backend.Fence{}
		cfg.Backends = append(cfg.Backends, &opt)
	}
	loop := p.w.NewLoop(proxyHost + "/second")
	core := proxy.NewCore(tapped{loop, p.taps()}, &cfg)
	p.loops = append(p.loops, loop)
	p.w.Listen(proxyAddress(1), loop, func() ioloop.Handler {
		p.ids++
		return core.NewSession(p.ids, router.ByRoutes)
	})
}

// delayOne delays the data on one connection to a server, for about a request timeout or longer. The other connections work.
func (p *processes) delayOne() {
	var open []*holdConn
	for _, c := range p.all {
		if !c.closed && !c.holdOut {
			open = append(open, c)
		}
	}
	if len(open) > 0 {
		c := open[p.w.Rand().IntN(len(open))]
		c.holdOut = true
		c.loop.After(p.between(requestTimeout/2, 6*requestTimeout), c.releaseOut)
	}
}

// writeThroughTwoProcesses runs clients that write a few keys under faults. With upgrade, the second process starts later, and
// the first one then ends its sessions and stops. Otherwise, both serve all the time.
func writeThroughTwoProcesses(seed uint64, trace io.Writer, upgrade bool, m lateWriteMutant) (*lateWriteAudit, error) {
	const faulty = 1200 * time.Millisecond
	p := newProcesses(seed, trace, m)
	audit := &lateWriteAudit{ended: map[string]string{}}
	p.observe = audit.executed
	rng, serial := p.w.Rand(), 0
	var clients []*client
	for i := range 8 {
		c := &client{
			s: p.scene, address: proxyAddress(0), next: writesAndReads(rng, 12, &serial), done: audit.replied,
			think:    func() time.Duration { return p.between(0, 200*time.Millisecond) },
			greeting: []string{"HELLO", strconv.Itoa(2 + rng.IntN(2))},
		}
		if !upgrade {
			c.address = proxyAddress(i % 2)
		}
		clients = append(clients, c)
		c.start()
	}
	if upgrade {
		p.loops[0].After(p.between(0, faulty), func() {
			p.startSecond()
			for _, c := range clients {
				c.address = proxyAddress(1)
			}
			p.loops[0].After(p.between(0, requestTimeout), func() { p.cores[0].Drain(p.cores[0].Close) })
		})
	} else {
		p.startSecond()
	}
	for range 5 {
		p.chaos.After(p.between(0, faulty), p.delayOne)
	}
	p.holdBack(p.between(0, faulty))
	p.injectFaults(faulty, rng.IntN(3))
	if !p.w.RunUntil(allEnded(clients), time.Minute) {
		return audit, fmt.Errorf("after a minute clients still wait for a reply")
	}
	p.run(2 * time.Second)
	return audit, audit.fault
}

var twoProcesses = map[string]bool{"two proxies": false, "an upgrade": true}

func TestNoWriteIsExecutedAfterItsClientHasGotAnError(t *testing.T) {
	for name, upgrade := range twoProcesses {
		t.Run(name, func(t *testing.T) {
			var confirmed, unconfirmed atomic.Int64
			explore(t, costlySeeds(500, 20_000), func(seed uint64, trace io.Writer) error {
				audit, err := writeThroughTwoProcesses(seed, trace, upgrade, lateWriteMutant{})
				confirmed.Add(int64(audit.confirmed))
				unconfirmed.Add(int64(audit.unconfirmed))
				return err
			})
			t.Logf("UNCERTAIN: %d times with a confirmed kill, %d times without", confirmed.Load(), unconfirmed.Load())
			if _, _, replay := oneSeed(t); !replay && confirmed.Load() <= unconfirmed.Load() {
				t.Error("too few kills are confirmed, although the servers answer most of the time")
			}
		})
	}
}

func TestAProxyThatAnswersUncertainTooEarlyIsCaught(t *testing.T) {
	const within = 20
	for name, upgrade := range twoProcesses {
		for _, m := range []lateWriteMutant{{noWait: true}, {noKill: true}} {
			seed, err := firstFailure(within, func(seed uint64, trace io.Writer) error {
				audit, _ := writeThroughTwoProcesses(seed, trace, upgrade, m)
				return audit.fault
			})
			if err == nil {
				t.Errorf("%s, %+v: not caught in %d seeds", name, m, within)
			}
			t.Logf("%s, %+v: seed %d: %v", name, m, seed, err)
		}
	}
}
