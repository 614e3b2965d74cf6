package simtest

import (
	"bytes"
	"slices"
	"strings"
	"testing"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/ioloop/sim"
	"ringmain/internal/testkit/tier"
)

// reloadScript is a script in which the list of servers can change.
type reloadScript struct {
	*script
	r      *reloader
	client *sim.Peer
	home   string      // the address of the server of the key k
	held   []*holdConn // the connections of the client's event loop to this server, see holdHome
}

func newReloadScript(t *testing.T, seed uint64, m reloadMutant) *reloadScript {
	v := &holdConns{}
	r := newReloader(seed, nil, m, v.tap)
	t.Cleanup(r.stop)
	s := &reloadScript{script: &script{r.scene, v, t}, r: r}
	s.client = s.login()
	s.do(s.client, "SET", "k", "v0")
	s.home = homeOf(r.snapshot, "k").address
	return s
}

// login returns a client that may write.
func (s *reloadScript) login() *sim.Peer {
	p := s.peer(s.t)
	s.do(p, "AUTH", "ann", "secret")
	return p
}

// must takes a step of the operator, which must succeed.
func (s *reloadScript) must(step func() error) {
	s.t.Helper()
	if err := s.r.await(step); err != nil {
		s.t.Fatal(err)
	}
}

// holdHome holds back everything that the proxy sends to the server of k.
func (s *reloadScript) holdHome() {
	for _, c := range s.all {
		c.holdOut = c.RemoteAddr() == s.home
		if c.holdOut && c.loop == s.loops[0] {
			s.held = append(s.held, c)
		}
	}
	s.holdNew = true
}

// releaseWrite delivers what the client's event loop has sent on the connections in s.held.
func (s *reloadScript) releaseWrite() {
	for _, c := range s.held {
		c.releaseOut()
	}
	s.run(50 * time.Millisecond)
}

// without returns the current configuration without the server at this address.
func (s *reloadScript) without(address string) *config.Config {
	return withPool(s.r.settings, "main", func(p *config.Pool) {
		p.Nodes = slices.DeleteFunc(p.Nodes, func(n config.Node) bool { return n.Address == address })
	})
}

// A write is delayed in the network while its server leaves the pool. The write arrives after the search for old copies,
// just before the server returns to the pool.
func TestLateWriteIsNotReadWhenItsServerReturns(t *testing.T) {
	for _, mutant := range []reloadMutant{{}, {keepsConns: true}} {
		late := 0 // how often a client reads the late write; with the mutant, this depends on the other connections to the server
		seeds := uint64(tier.Seeds(20, 200))
		if mutant.keepsConns {
			seeds = 20
		}
		for seed := uint64(0); seed < seeds && late == 0; seed++ {
			s := newReloadScript(t, seed, mutant)
			s.holdHome()
			sendTo(t, s.client, "SET", "k", "v1")
			s.wantReply(s.client, "-UNCERTAIN ")
			all := s.r.settings
			s.must(func() error { return s.r.use(s.without(s.home), true) })
			s.holdNew = false
			s.do(s.client, "SET", "k", "v2")
			s.r.serverAt(s.home).Remove(0, "k") // ringmain clean spares v0 if the other pool has this server
			s.must(func() error { return s.r.clean(all) })
			s.releaseWrite()
			s.must(func() error { return s.r.use(all, true) })
			switch got := s.do(s.client, "GET", "k"); {
			case strings.HasPrefix(got, "$2\r\nv1"):
				late++
			case !strings.HasPrefix(got, "$-1"):
				t.Fatalf("seed %d, %+v: k is %q", seed, mutant, got)
			}
		}
		if late > 0 != mutant.keepsConns {
			t.Errorf("%+v: clients read the late write %d times", mutant, late)
		}
	}
}

// A write is delayed in the network while its server gets another name. The proxy opens new connections to a renamed server.
func TestLateWriteIsNotExecutedAfterItsServerWasRenamed(t *testing.T) {
	for _, c := range []struct {
		mutant reloadMutant
		want   string
	}{{reloadMutant{}, "$2\r\nv2"}, {reloadMutant{skipsDrain: true}, "$2\r\nv1"}} {
		for seed := range uint64(20) {
			s := newReloadScript(t, seed, c.mutant)
			if s.r.settings.Pools["main"].Distribution != "jump" {
				continue // k would have another server
			}
			other := s.login()
			s.holdHome()
			s.holdNew = false
			sendTo(t, s.client, "SET", "k", "v1")
			s.run(20 * time.Millisecond)
			renamed := withPool(s.r.settings, "main", func(p *config.Pool) {
				p.Nodes[slices.IndexFunc(p.Nodes, func(n config.Node) bool { return n.Address == s.home })].Name = "z"
			})
			s.must(func() error { return s.r.use(renamed, true) })
			s.do(other, "SET", "k", "v2")
			s.releaseWrite()
			if got := s.do(other, "GET", "k"); !strings.HasPrefix(got, c.want) {
				t.Fatalf("seed %d, %+v: k is %q, want %q", seed, c.mutant, got, c.want)
			}
		}
	}
}

// The deletion of an old copy is delayed in the network until the key is back on its server. Two rules prevent the loss of the new
// value, each by itself.
func TestLateDeletionOfAnOldCopySparesTheNewValue(t *testing.T) {
	const kept = "$2\r\nv1"
	for mutant, want := range map[reloadMutant]string{
		{}: kept, {keepsConns: true}: kept, {skipsWatch: true}: kept, {keepsConns: true, skipsWatch: true}: "$-1",
	} {
		s := newReloadScript(t, 1, mutant)
		all := s.r.settings
		s.must(func() error { return s.r.use(s.without(s.home), true) })
		searches := &holdConns{}
		s.r.proxy.world.tap = both(both(s.r.tapSearch, rewrite(func(request []byte) []byte {
			for _, c := range searches.all {
				c.holdOut = c.holdOut || c.RemoteAddr() == s.home && bytes.Contains(request, []byte("unlink"))
			}
			return request
		})), searches.tap)
		if s.r.await(func() error { return s.r.clean(all) }) == nil {
			t.Fatal("the deletion is not delayed")
		}
		s.r.proxy.world.tap = s.r.tapSearch
		s.must(func() error { return s.r.clean(all) })
		s.must(func() error { return s.r.use(all, true) })
		s.do(s.client, "SET", "k", "v1")
		s.held = searches.all
		s.releaseWrite()
		if got := s.do(s.client, "GET", "k"); !strings.HasPrefix(got, want) {
			t.Errorf("%+v: k is %q, want %q", mutant, got, want)
		}
	}
}
