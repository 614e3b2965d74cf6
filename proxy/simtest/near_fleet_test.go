package simtest

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"strings"
	"testing"
	"time"

	"ringmain/internal/backend"
	"ringmain/internal/ioloop/sim"
	"ringmain/internal/pools/topology"
	"ringmain/internal/testkit/history"
	"ringmain/internal/testkit/tier"
	"ringmain/proxy"
	"ringmain/proxy/near"
	"ringmain/router"
)

const coordinatorHost = "coordinator"

// sharedPool is a pool that two proxies reroute together, while clients of both use the same keys.
type sharedPool struct {
	scene
	cfg         *proxy.Config // the model for the configurations of the proxies
	proxies     []*follower
	coordinator *coordinator
	maxHold     time.Duration // how long commands wait for a drain or a return
	history     *history.History
	values      int
	sessions    int
}

func newSharedPool(seed uint64, trace io.Writer, cached bool) *sharedPool {
	w := sim.New(seed)
	w.Trace(trace)
	f := &sharedPool{scene: scene{w: w, clients: w.NewLoop(clientHost), chaos: w.NewLoop("chaos")}, history: history.New()}
	f.history.Forget(0, math.MaxInt64) // each server that returns is emptied
	f.maxHold = f.between(sharedPermit, 5*sharedPermit)
	f.cfg = f.config(seed, trace, options{servers: 3, configure: func(_ *scene, cfg *proxy.Config, pool router.Pool) {
		pool.Distribution, pool.Refuge = "ring", refuge
		cfg.Snapshot, cfg.Unserved, cfg.Preconnect = fleetSnapshot(pool), []int32{0, 1, 2}, nil
	}})
	for _, host := range f.servers {
		host.DefineScript(topology.FlushRefuge, flushRefuge)
		host.DefineScript(topology.PutNotice, putNotice(host))
	}
	f.coordinator = f.startCoordinator()
	for i := range 2 {
		f.proxies = append(f.proxies, f.startFollower(i, cached))
	}
	return f
}

// connect returns connections with a name to all servers, for Ringmain's own requests.
func (f *sharedPool) connect(loop *sim.Loop, name string) (conns []*backend.Server) {
	for _, opt := range anotherProcess(f.cfg, 1).Backends {
		opt.ClientName, opt.FailAtOnce, opt.Spares = topology.NamePrefix+name, true, 0
		conns = append(conns, backend.NewServer(loop, opt))
	}
	return conns
}

// startClient starts a client of a proxy. Half of its keys are used through this proxy alone, so their values must always be
// current. The other proxy changes the rest, which a GET may notice up to lag later.
func (f *sharedPool) startClient(p *follower, loop int, writes bool, lag time.Duration) *client {
	f.sessions++
	session, rng := f.sessions, f.w.Rand()
	c := &client{s: &f.scene, address: p.address(loop), think: func() time.Duration { return f.between(0, 80*time.Millisecond) }}
	var call *history.Call
	c.next = func() []string {
		began, key, shared := f.w.Now(), plainKeys[rng.IntN(6)], rng.IntN(2) == 0
		if !shared {
			key += p.host
		}
		args := []string{"GET", key}
		switch kind := rng.IntN(12); {
		case kind == 0 && writes:
			args[0] = "DEL"
		case kind < 4 && writes:
			f.values++
			args = []string{"SET", key, fmt.Sprint("v", f.values)}
		case shared:
			began -= lag
		}
		call = f.history.Send(began, session, args...)
		return args
	}
	c.done = func(_ []string, reply []byte) {
		if reply == nil {
			call.Lost(f.w.Now())
		} else {
			call.Reply(f.w.Now(), history.Parse(reply))
		}
	}
	c.start()
	return c
}

// cut interrupts the network between a host and a server for a while.
func (f *sharedPool) cut(host string, server int, lasts time.Duration) {
	other := f.servers[server%len(f.servers)].Loop.Host()
	f.w.Partition(host, other, true)
	f.chaos.After(lasts, func() { f.w.Partition(host, other, false) })
}

// moveKeys takes a server out or drains it, and later lets it return. Meanwhile, the first proxy may miss the plans. The server
// itself usually goes on answering it, and reports no change.
func (f *sharedPool) moveKeys() {
	rng, c, p := f.w.Rand(), f.coordinator, f.proxies[0]
	server, lasts := rng.IntN(len(f.servers)), f.between(time.Second, 4*time.Second)
	ask, cancel := context.WithCancel(context.Background())
	cancel() // the controller gets the request, but its result is not awaited
	if kind := rng.IntN(4); kind < 2 {
		_ = c.controller.Drain(ask, server, c.wake)
		f.chaos.After(lasts, func() { _ = c.controller.Undrain(ask, server, c.wake) })
	} else {
		if kind == 2 {
			f.crash(f.servers[server], lasts)
		}
		c.controller.HealthChanged(server, "does not answer")
		c.wake()
		f.chaos.After(lasts, func() {
			c.controller.HealthChanged(server, "")
			c.wake()
		})
	}
	switch rng.IntN(6) {
	case 0: // it reaches no majority
		f.cut(p.host, server+1, lasts)
		f.cut(p.host, server+2, lasts)
	case 1: // it stops asking
		p.asking.Pause()
		f.chaos.After(lasts, p.asking.Resume)
	case 2: // it is suspended
		for _, loop := range append([]*sim.Loop{p.asking}, p.loops...) {
			loop.Pause()
			f.chaos.After(lasts, loop.Resume)
		}
	case 3, 4: // its permit is for the announcement, because the next plan only reaches a server that it is cut off from
		c.stored = func(plan string) {
			if !strings.Contains(plan, `"change"`) {
				c.stored = nil
				f.cut(p.host, server+1, lasts)
				f.cut(coordinatorHost, server, lasts)
				f.cut(coordinatorHost, server+2, lasts)
			}
		}
	}
}

// shareNear runs two proxies, with or without near caches, while keys move.
func shareNear(seed uint64, trace io.Writer, cached bool) (hits int, err error) {
	f := newSharedPool(seed, trace, cached)
	defer f.coordinator.halt()
	if !f.w.RunUntil(func() bool { return f.proxies[0].applied != nil && f.proxies[0].applied.Servers[0].Down == "" }, time.Minute) {
		return 0, errors.New("the fleet does not start")
	}
	var lag time.Duration
	if cached {
		lag = near.MaxDelay
	}
	for i, p := range f.proxies {
		f.startClient(p, 0, false, lag)
		f.startClient(p, 1, i > 0 || f.w.Rand().IntN(2) == 0, lag)
	}
	const span = 8 * time.Second
	for range 1 + f.w.Rand().IntN(2) {
		f.chaos.After(f.between(time.Second, span/2), f.moveKeys)
	}
	f.run(span)
	for _, p := range f.proxies {
		hits += nearHits(p.cores)
	}
	if stats := f.history.Stats(); stats.Hits == 0 {
		return hits, fmt.Errorf("no read has found a value: %+v", stats)
	}
	return hits, f.history.Check()
}

func TestProxiesOfAFleetNeverReturnOlderValuesThanPromised(t *testing.T) {
	exploreNear(t, tier.Seeds(100, 40_000), 100, func(seed uint64, trace io.Writer) (int, error) { return shareNear(seed, trace, nearOn(seed)) })
}
