package integration

import (
	"os"
	"path/filepath"
	"testing"

	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

func TestPoolHealsAfterAnOrderlyRestartOfEverything(t *testing.T) {
	tier.Needs(t, tier.Starved)
	alwaysWithBothTopologies(t, func(t *testing.T, proxies proxyCount) {
		p := startWithCounter(t, proxies, nil)
		p.audited("the servers restart", func(func()) {
			p.stopServers()
			p.startServers()
		})
		p.awaitCounting()
		p.audited("the proxies and the servers restart", func(func()) {
			for _, d := range p.proxies {
				succeed(t, d.Terminate(testTimeout))
			}
			p.stopServers()
			p.startServers()
			p.startProxies()
		})
		p.statusIs(0, allIsWell)
	})
}

func TestReplicaThatIsAheadLeadsAfterAPowerCut(t *testing.T) {
	withBothTopologies(t, func(t *testing.T, proxies proxyCount) {
		p := startWithCounter(t, proxies, nil)
		n := p.nodes[0]
		for _, withProxies := range []bool{false, true} {
			p.awaitCounting()
			primary, replica := p.pair(n)
			p.audited("the primary's file loses its end", func(served func()) {
				truncate := primary.markFile()
				served()
				if withProxies {
					p.killProxies()
				}
				p.crashServers()
				truncate()
				p.startServers()
				if withProxies {
					p.startProxies()
				}
			})
			p.expectPrimary(n, replica)
		}
		p.statusIs(0, allIsWell)
	})
}

func TestPoolWithTwoCopiesAcceptsWritesAfterARestartOfAllServers(t *testing.T) {
	withBothTopologies(t, func(t *testing.T, proxies proxyCount) {
		p := startWithCounter(t, proxies, nil, "min_copies: 2")
		storePlain(t, p.Addr())
		p.stopServers()
		p.startServers()
		p.expectCounterDecides()
		p.awaitCounting()
		for _, s := range p.allServers() {
			expectEqual(t, "the keys at "+s.Addr(), countPlain(t, s.Server.Addr()), plainKeys)
		}
	})
}

// restoreDump starts the stopped server from a dump, as docs/backup.md says for one with an append-only file.
func (s *nodeServer) restoreDump(dump []byte) {
	s.t.Helper()
	succeed(s.t, os.WriteFile(filepath.Join(s.Dir(), "dump.rdb"), dump, 0o600))
	program, err := redistest.Redis(noSyncDelay...)
	succeed(s.t, err)
	succeed(s.t, s.Reinstall(program))
	succeed(s.t, s.Restart())
	execute(s.t, s.Server, "CONFIG", "SET", "appendonly", "yes")
	succeed(s.t, s.relay.Up())
}

// dumpBeforeAWrite returns a dump in which the key k is "dumped". It is "later" in the pool.
func (p *replicatedPool) dumpBeforeAWrite() []byte {
	p.t.Helper()
	primary, _ := p.pair(p.nodes[0])
	p.set("k", "dumped")
	execute(p.t, primary.Server, "SAVE")
	dump, err := os.ReadFile(filepath.Join(primary.Dir(), "dump.rdb"))
	succeed(p.t, err)
	p.set("k", "later")
	return dump
}

func TestDumpOnAllServersRestoresANodeWithAWriteCounter(t *testing.T) {
	withBothTopologies(t, func(t *testing.T, proxies proxyCount) {
		p := startWithCounter(t, proxies, nil)
		n := p.nodes[0]
		dump := p.dumpBeforeAWrite()
		p.stopServers()
		for _, s := range n.servers {
			s.restoreDump(dump)
		}
		p.await("the forced failover succeeds", func() bool {
			_, err := p.run("failover", "main", "a", "--to", n.servers[0].Addr(), "--force")
			return err == nil
		})
		p.awaitCounting()
		p.must("rehome", "main", "--yes")
		p.expectValue("k", "dumped")
		for _, s := range n.servers {
			expectFrom(t, s.Server, "dumped", "GET", "k")
		}
		p.expectCounted(dial(t, p.Addr()), "+OK\r\n", "SET", "k", "restored")
	})
}

func TestDumpOnOneServerIsReplacedByTheLaterCopy(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	p := startWithCounter(t, oneProxy, nil)
	dump := p.dumpBeforeAWrite()
	primary, replica := p.pair(p.nodes[0])
	p.crashServers()
	primary.restoreDump(dump)
	succeed(t, replica.Restart())
	succeed(t, replica.relay.Up())
	p.expectValue("k", "later")
	p.expectPrimary(p.nodes[0], replica)
	expectFrom(t, primary.Server, "later", "GET", "k")
}
