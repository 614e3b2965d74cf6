package simtest

import (
	"slices"
	"testing"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/ioloop/sim"
	"ringmain/proxy"
)

// readBetweenLoops reloads a configuration in which k has another home. As soon as one event loop uses this home, it writes v1 through
// that loop. It returns what the next loop then reads.
func (s *reloadScript) readBetweenLoops(next *config.Config) string {
	var peers []*sim.Peer
	for loop := range s.loops {
		p := s.peerOf(s.t, loop)
		s.do(p, "AUTH", "ann", "secret")
		peers = append(peers, p)
	}
	former := homeOf(s.r.snapshot, "k")
	hasSwitched := func(c *proxy.Core) bool { return homeOf(c.Servers.Snapshot(), "k") != former }
	result := s.r.begin(func() error { return s.r.use(next, true) })
	if !s.w.RunUntil(func() bool { return slices.ContainsFunc(s.cores, hasSwitched) }, 10*time.Second) {
		s.t.Fatalf("k keeps its home, and the result of the reload is %v", result())
	}
	first := slices.IndexFunc(s.cores, hasSwitched)
	sendTo(s.t, peers[first], "SET", "k", "v1")
	s.wantReply(peers[first], "+OK")
	read := s.do(peers[(first+1)%len(peers)], "GET", "k")
	if err := result(); err != nil {
		s.t.Fatal(err)
	}
	return read
}

// Each kind of change has a mutant that does not hold commands back, and must read the old value.
func TestNoLoopReadsTheFormerHomeOfAKeyOnceAnotherWritesToTheNext(t *testing.T) {
	otherDatabase := func(p *config.Pool) { p.Database = 1 }
	for name, c := range map[string]struct {
		mutant reloadMutant
		next   func(*reloadScript) *config.Config
	}{
		"list of servers": {reloadMutant{skipsHold: true}, func(s *reloadScript) *config.Config { return s.without(s.home) }},
		"version of a pool": {reloadMutant{replacesEarly: true}, func(s *reloadScript) *config.Config {
			return withPool(s.r.settings, "main", otherDatabase)
		}},
		"routes": {reloadMutant{reroutesEarly: true}, func(s *reloadScript) *config.Config {
			s.must(func() error { return s.r.use(withPool(s.r.settings, "other", otherDatabase), true) }) // the pools share servers
			next := *s.r.settings
			next.Routes = []config.Route{{Pool: "main"}, {Prefix: "k", Pool: "other"}}
			return &next
		}},
	} {
		t.Run(name, func(t *testing.T) {
			read := func(seed uint64, m reloadMutant) string {
				s := newReloadScript(t, seed, m)
				return s.readBetweenLoops(c.next(s))
			}
			for seed := range uint64(50) { // until the loops switch far enough apart
				if got := read(seed, reloadMutant{}); got != "$2\r\nv1\r\n" {
					t.Fatalf("seed %d: k is %q", seed, got)
				}
				if read(seed, c.mutant) == "$2\r\nv0\r\n" {
					return
				}
			}
			t.Error("the mutant reads no old value")
		})
	}
}
