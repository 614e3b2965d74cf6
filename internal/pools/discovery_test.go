package pools

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/credentials"
	"ringmain/internal/ioloop"
	"ringmain/internal/ioloop/foreign"
	"ringmain/internal/testkit/dnstest"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/sentineltest"
	"ringmain/internal/testkit/tier"
	"ringmain/proxy"
	"ringmain/proxy/fairness"
	"ringmain/proxy/local"
)

// parsed returns the configuration with this text.
func parsed(t *testing.T, text string) *config.Config {
	t.Helper()
	cfg, err := config.Parse("test", []byte(text))
	if err != nil {
		t.Fatal(err)
	}
	return cfg
}

// run runs a configuration's pools on event loops without clients until the test ends.
func run(t *testing.T, text string) []Loop {
	t.Helper()
	return runPools(t, text).loops.list
}

// runPools is like run, but returns the pools.
func runPools(t *testing.T, text string) *Pools {
	t.Helper()
	return runPoolsFor(t, text, nil)
}

// runPoolsFor is runPools with Settings.Clients.
func runPoolsFor(t *testing.T, text string, clients Clients) *Pools {
	t.Helper()
	cfg, log := parsed(t, text), slog.New(slog.DiscardHandler)
	workCtx, stopWork := context.WithCancel(context.Background())
	var work sync.WaitGroup
	background := func(f func(context.Context) error) {
		work.Go(func() {
			if err := f(workCtx); err != nil {
				t.Error(err)
			}
		})
	}
	all, err := New(Settings{World: Real{}, Config: cfg, Passwords: credentials.NewPasswords(log), Incarnation: "test", Background: background, Log: log,
		Clients: clients, QuorumKeys: func(*config.Config) func([]byte) bool { return func([]byte) bool { return false } }})
	if err != nil {
		t.Fatal(err)
	}
	shared := &proxy.Config{
		Local: &local.Answers{Records: local.NewRecords(0, 0, 0)}, Memory: fairness.NewMemory(int(cfg.Limits.Memory), cfg.Loops),
		Peers: &proxy.Peers{}, Log: log,
	}
	all.Configure(shared)
	loops, stopLoops := startLoops(t, cfg.Loops, shared)
	all.Start(workCtx, loops)
	t.Cleanup(func() {
		stopWork()
		work.Wait()
		stopLoops()
		if err := all.Close(); err != nil {
			t.Error(err)
		}
	})
	return all
}

// startLoops runs n event loops until stop is called. stop returns when they have ended.
func startLoops(t *testing.T, n int, shared *proxy.Config) (loops []Loop, stop func()) {
	t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	for range n {
		loop, err := foreign.New()
		if err != nil {
			t.Fatal(err)
		}
		loops = append(loops, Loop{loop, proxy.NewCore(loop, shared)})
		running.Go(func() { _ = loop.Run(ctx) })
	}
	return loops, func() {
		for _, l := range loops {
			ioloop.PostWithRetry(context.Background(), l, l.Core.Close)
		}
		cancel()
		running.Wait()
	}
}

// connections is the number of Ringmain's connections to a server.
func connections(t *testing.T, s *redistest.Server) int {
	t.Helper()
	list, err := s.Client().ClientList(t.Context()).Result()
	if err != nil {
		t.Fatal(err)
	}
	return strings.Count(list, " name=ringmain-")
}

func awaitConnections(t *testing.T, s *redistest.Server, want int) {
	t.Helper()
	tick := time.NewTicker(2 * time.Millisecond)
	defer tick.Stop()
	for end := time.Now().Add(30 * time.Second); connections(t, s) != want; <-tick.C {
		if time.Now().After(end) {
			t.Fatalf("%d connections, want %d", connections(t, s), want)
		}
	}
}

// expectNoConnections checks that a server has no connections during 100 iterations of an event loop.
func expectNoConnections(t *testing.T, loop Loop, s *redistest.Server) {
	t.Helper()
	for range 100 {
		done := make(chan struct{})
		if !loop.Post(func() { close(done) }) {
			t.Fatal("the event loop has stopped")
		}
		<-done
		if n := connections(t, s); n != 0 {
			t.Fatalf("the new server has %d connections already", n)
		}
	}
}

// block stops an event loop until release is called, or until the test ends.
func block(t *testing.T, loop Loop) (release func()) {
	t.Helper()
	released := make(chan struct{})
	release = sync.OnceFunc(func() { close(released) })
	t.Cleanup(release)
	loop.Post(func() { <-released })
	return release
}

// The name of a server gets another address while one of two event loops is blocked. The other loop must not connect to
// the new server before the blocked one has left the old server: otherwise, a key would have different values on both.
func TestNoLoopUsesANewListOfServersWhileAnotherUsesTheOldOne(t *testing.T) {
	tier.Linux(t)
	first, dns := redistest.Start(t), dnstest.Start(t)
	_, port, _ := net.SplitHostPort(first.Addr())
	second := redistest.Start(t)
	relay, err := redistest.NewRelayAt("127.0.0.2:"+port, second.Addr())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(relay.Close)
	dns.Set("cache.test", "127.0.0.1")
	loops := run(t, fmt.Sprintf("loops: 2\npools: {main: {discovery: dns, dns: {server: '%s', interval: 1s}, nodes: ['cache.test:%s']}}\n", dns.Addr, port))
	awaitConnections(t, first, 3) // each loop has one, and the health checks have one
	release := block(t, loops[1])
	dns.Set("cache.test", "127.0.0.2")
	awaitConnections(t, first, 2) // the health checks of this server have ended, so the change has begun
	expectNoConnections(t, loops[0], second)
	release()
	awaitConnections(t, second, 3)
	awaitConnections(t, first, 0)
}

// A sentinel names another primary while one of two event loops is blocked. The other loop must not connect to the new
// primary before the blocked one has left the former primary.
func TestNoLoopUsesANewPrimaryWhileAnotherUsesTheOldOne(t *testing.T) {
	former, next, sentinel := redistest.Start(t), redistest.Start(t), sentineltest.NewFake(t)
	sentinel.SetPrimary("one", former.Addr(), 1, false)
	loops := run(t, fmt.Sprintf("loops: 2\npools: {main: {discovery: sentinel, sentinel: {addresses: ['%s']}, nodes: [{master: one}]}}\n", sentinel.Address))
	awaitConnections(t, former, 3) // each loop has one, and the health checks have one
	release := block(t, loops[1])
	sentinel.SetPrimary("one", next.Addr(), 2, true)
	awaitConnections(t, former, 1) // the health checks and the first loop have left
	expectNoConnections(t, loops[0], next)
	release()
	awaitConnections(t, next, 3)
	awaitConnections(t, former, 0)
}
