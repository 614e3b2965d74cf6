//go:build linux

package integration

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"ringmain/internal/state"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
	"ringmain/internal/topology/coordination"
)

// replaceAll replaces the proxies one at a time.
func (p *replicatedPool) replaceAll(proxies []*deployed, program string) {
	p.t.Helper()
	for _, d := range proxies {
		d.replaceBy(program)
		p.awaitInSync()
	}
}

// expectFormat2 checks that the pool has format 2, and that status suggests raising it.
func (p *replicatedPool) expectFormat2() {
	p.t.Helper()
	p.statusIs(0, "has format 2", "`ringmain format main 3")
	p.prints("Pool main has format 2.", "format", "main")
	p.expectNoCounter()
}

// goBackTo040 follows docs/releases.md under load. Then 0.4.0 must have exactly the clients' keys, and fail over.
func (p *replicatedPool) goBackTo040(released string) {
	p.t.Helper()
	upgraded := p.present()
	p.audited("the pool goes back to 0.4.0", func(served func()) {
		p.prints("uses format 2", "format", "main", "2")
		p.expectNoCounter()
		p.away = nil // a forgotten proxy serves again
		served()
		p.replaceAll(upgraded, released)
		p.inject(p.nodes[0], primaryKilledAhead, served)
	})
	p.expectNoCounter()
	var primaries []*redistest.Server
	for _, n := range p.nodes {
		primary, _ := p.pair(n)
		primaries = append(primaries, primary.Server)
	}
	for _, d := range p.proxies {
		expectEqual(p.t, "the keys that 0.4.0 finds", countPlain(p.t, d.Addr()), plainKeys)
		eventually(p.t, "0.4.0 counts only the keys of clients", func() bool { // locks expire meanwhile
			return replies(d.Server, len(keysOnServers(p.t, primaries, 0)), "DBSIZE")
		})
	}
}

// restartServersUnderLoad expects that the pool heals without a command.
func (p *replicatedPool) restartServersUnderLoad() {
	p.t.Helper()
	p.awaitCounting()
	p.audited("all servers restart", func(func()) {
		p.crashServers()
		p.startServers()
	})
}

// expectSilent checks that a proxy neither reads nor writes, on any node.
func (d *deployed) expectSilent() {
	d.t.Helper()
	var conns []*redistest.Conn
	for i := range 8 {
		for _, args := range [][]any{{"GET", fmt.Sprint("plain", i)}, {"SET", fmt.Sprint("unserved", i), "1"}} {
			conn, err := redistest.Dial(d.Addr(), clientPatience)
			succeed(d.t, err)
			defer conn.Close()
			succeed(d.t, conn.Send(args...))
			succeed(d.t, conn.Flush())
			conns = append(conns, conn)
		}
	}
	for _, conn := range conns {
		if reply, err := conn.Receive(); err == nil {
			d.t.Fatalf("the proxy at %s answers %v", d.Addr(), reply)
		}
	}
}

func TestFleetOf040RaisesItsFormatPastAForgottenFollowerAndGoesBack(t *testing.T) {
	tier.Variant(t, "the same with a fleet")
	t.Parallel()
	released := buildRelease(t, release040)
	p := newReplicated(t, []int{2, 2}, appendOnly...).start(released, fourProxies)
	forgotten := p.last()
	p.proxies = append(p.proxies, deployWith(t, released, inFleet(nil), linesOf(p.nodes...), p.settings...))
	p.awaitInSync()
	storePlain(t, p.Addr())

	p.audited("all proxies but a follower are upgraded", func(func()) {
		p.replaceAll(append(slices.Clone(p.proxies[:3]), p.last()), currentProgram(t))
	})
	p.refuses("proxies of an earlier release are connected from 127.0.0.1", "format", "main", "3")
	p.expectFormat2()

	// The forgotten follower keeps its clients, so the audit covers all that it answers.
	p.audited("the format is raised, and a primary is replaced", func(served func()) {
		p.prints("uses format 3", "format", "main", "3", "--force")
		p.away = forgotten
		forgotten.expectSilent()
		served()
		former, _ := p.pair(p.nodes[0])
		p.switchOver(p.nodes[0], "--from", former.Addr())
		p.inject(p.nodes[1], primaryKilledAhead, served)
		forgotten.expectSilent()
	})
	p.restartServersUnderLoad()
	succeed(t, forgotten.Restart())
	forgotten.expectSilent()
	p.goBackTo040(released)
}

func TestSoleProxyOf040RaisesItsFormatAndGoesBack(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	released := buildRelease(t, release040)
	p := newReplicated(t, []int{2}, appendOnly...).start(released, oneProxy)
	storePlain(t, p.Addr())
	p.audited("the proxy is upgraded, and the format raised", func(served func()) {
		p.replaceAll(p.proxies, currentProgram(t))
		served()
		p.expectFormat2()
		p.prints("uses format 3", "format", "main", "3")
	})
	p.restartServersUnderLoad()
	p.goBackTo040(released)
}

func TestRelease040RefusesFormat3AndDeletesNothing(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	released := buildRelease(t, release040)
	withBothTopologies(t, func(t *testing.T, proxies proxyCount) {
		p := startWithCounter(t, proxies, nil, "on_node_down: fail")
		storePlain(t, p.Addr())
		p.killProxies()
		stored := func() (sizes []any) {
			for _, s := range p.allServers() {
				sizes = append(sizes, execute(t, s.Server, "DBSIZE"), s.counter(), s.trustsCounter())
			}
			return sizes
		}
		before, logged := stored(), len(p.wholeLog())
		p.runProgram(released)
		p.startProxies()
		eventually(t, "0.4.0 names the format", func() bool { return strings.Contains(p.wholeLog()[logged:], "format 3") })
		p.expectUnserved("plain0")
		p.killProxies()
		if after := stored(); !slices.Equal(after, before) {
			t.Fatalf("the servers had %v, and now have %v", before, after)
		}

		p.runProgram(currentProgram(t))
		p.startProxies()
		p.awaitCounting()
		expectEqual(t, "the keys", countPlain(t, p.Addr()), plainKeys)
	})
}

func TestNewPoolBeginsWithFormat2WhileAProxyOf040IsConnected(t *testing.T) {
	tier.Variant(t, "further upgrades")
	t.Parallel()
	p := newReplicated(t, []int{2})
	earlier := deployWith(t, buildRelease(t, release040), inFleet(nil), linesOf(p.nodes...), durablePool)
	eventually(t, "the follower is connected", func() bool {
		return len(coordination.EarlierProxiesIn(execute(t, p.nodes[0].servers[0].Server, "CLIENT", "LIST").(string), state.CountingFormat)) > 0
	})
	p.start(currentProgram(t), fourProxies)
	p.proxies = append(p.proxies, earlier)
	p.awaitInSync()
	p.expectFormat2()

	p.replaceAll([]*deployed{earlier}, currentProgram(t))
	p.prints("uses format 3", "format", "main", "3")
	p.awaitCounting()
}
