package simtest

import (
	"strings"
	"testing"
	"time"

	"ringmain/internal/backend"
	"ringmain/internal/config"
	"ringmain/internal/ioloop"
	"ringmain/proxy"
	"ringmain/router"
)

// twoPools gives the scene's only server to two pools, which use the same database. Clients use the pool main. At the address
// boundAddress of each event loop, they use the other pool.
func twoPools(t *testing.T, seed uint64) *script {
	s := newScriptWith(t, seed, options{
		servers: 1, loops: 2,
		configure: func(_ *scene, cfg *proxy.Config, main router.Pool) {
			other, opt := main, *cfg.Backends[0]
			other.Name, opt.Pool, opt.Facts, opt.Fence = "other", "other", &backend.Facts{}, &backend.Fence{}
			snapshot, err := router.New(1, []router.Pool{main, other}, []router.Route{{Pool: "main"}})
			if err != nil {
				panic(err)
			}
			cfg.Backends, cfg.Snapshot = append(cfg.Backends, &opt), snapshot
		},
	})
	for i, core := range s.cores {
		s.w.Listen(boundAddress(i), s.loops[i], func() ioloop.Handler {
			s.ids++
			scope, _ := core.Snapshot.ScopeOf("other")
			return core.NewSession(s.ids, scope)
		})
	}
	return s
}

// A write in one pool is late. Then another client writes the same key through another pool, which uses the same Redis server.
func TestLateWriteIsNotExecutedAfterOneInAnotherPool(t *testing.T) {
	for loop := range 2 { // the late write is on the first event loop
		for seed := range uint64(20) {
			s := twoPools(t, seed)
			s.run(10 * time.Millisecond) // the connection of the first pool is now open, so lateWrite uses it
			b, err := s.w.DialPeer(clientHost, boundAddress(loop))
			if err != nil {
				t.Fatal(err)
			}
			s.do(b, "GET", "warm")
			v := lateWrite(s)
			if got := s.do(b, "SET", "k", "v2"); got != "+OK\r\n" {
				t.Fatalf("loop %d, seed %d: SET returned %q", loop, seed, got)
			}
			v.releaseOut()
			s.run(time.Second)
			s.wantStored("k", "v2")
			if t.Failed() {
				t.Fatalf("loop %d, seed %d", loop, seed)
			}
		}
	}
}

// A reload moves the key k to another pool, and also adds the server of k to this pool. A write of k is delayed in the network
// during the reload. After the reload, the earlier pool cannot reach the server, so only the other pool can end the write.
func TestLateWriteIsNotExecutedAfterItsServerHasJoinedAnotherPool(t *testing.T) {
	for seed := range uint64(20) {
		s := newReloadScript(t, seed, reloadMutant{})
		alone := withPool(s.r.settings, "main", func(p *config.Pool) { p.Nodes = p.Nodes[:1] }) // the other pool does not use this server
		s.must(func() error { return s.r.use(alone, true) })
		s.home = homeOf(s.r.snapshot, "k").address
		other := s.login()
		s.holdHome()
		sendTo(t, s.client, "SET", "k", "v1")
		s.run(20 * time.Millisecond)
		next := withPool(s.r.settings, "other", func(p *config.Pool) {
			p.Nodes = []config.Node{{Name: "new", Address: s.home, Weight: 1}}
		})
		next.Routes = []config.Route{{Pool: "other"}}
		before := len(s.all)
		result := s.r.begin(func() error { return s.r.use(next, true) })
		// The first new connection is that of the earlier pool, which replaces the connection with the late write.
		s.w.RunUntil(func() bool { return len(s.all) > before }, time.Second)
		s.holdNew = false
		if err := result(); err != nil {
			t.Fatal(err)
		}
		s.do(other, "SET", "k", "v2")
		s.releaseWrite()
		if got := s.do(other, "GET", "k"); !strings.HasPrefix(got, "$2\r\nv2") {
			t.Fatalf("seed %d: k is %q", seed, got)
		}
	}
}
