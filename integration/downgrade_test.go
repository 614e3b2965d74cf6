//go:build linux

package integration

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"ringmain/internal/api"
	"ringmain/internal/app"
	"ringmain/internal/state"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// replaceBy stops a proxy, and starts another program with its file.
func (d *deployed) replaceBy(program string) {
	d.t.Helper()
	succeed(d.t, d.Terminate(testTimeout))
	succeed(d.t, os.Remove(d.program))
	succeed(d.t, os.Symlink(program, d.program))
	succeed(d.t, d.Restart())
}

// expectAllKeys waits until each proxy serves, and expects exactly the keys of writeKeys there.
func (p *managedPool) expectAllKeys() {
	p.t.Helper()
	for _, d := range p.proxies {
		d.await("the proxy has all keys, and no others", func() bool {
			w := dial(p.t, d.Addr())
			return readableKeys(w, "k") == leftoverKeys && w.do("DBSIZE") == fmt.Sprintf(":%d\r\n", leftoverKeys)
		})
	}
}

func TestManagedPoolsGoBackTo030WithAllKeys(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	former := buildRelease(t, release030)
	for kind, start := range map[string]func(*testing.T, string, []string, ...string) *managedPool{"sole": startSole, "fleet": startManagedFleet} {
		for _, mode := range []string{cachePool, durablePool} {
			t.Run(kind+" "+mode, func(t *testing.T) {
				if kind == "fleet" && mode == cachePool {
					tier.Variant(t, "further upgrades")
				}
				list := startRedis(t, 4)
				p := start(t, mode, nodesAt(list[:3]...))
				p.uses(nodesAt(list[:3]...))
				writeKeys(t, dial(t, p.Addr()), "k")
				p.change(nodesAt(list...))
				if kind == "fleet" && mode == cachePool { // a new one has format 6
					p.prints("0.7.0 can serve it", "format", "main", "5")
				}
				for _, d := range p.proxies {
					d.replaceBy(former)
					p.expectAllKeys()
				}
			})
		}
	}
}

// 0.2.0 cannot read the markers of a sole proxy, and takes them for the keys of another program.
func TestSoleProxyGoesBackTo020AfterItHasStoppedManaging(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	former := buildRelease(t, release020)
	nodes := nodesAt(startRedis(t, 3)...)
	p := startSole(t, cachePool, nodes)
	p.uses(nodes)
	writeKeys(t, dial(t, p.Addr()), "k")
	p.settings = []string{"on_node_down: fail"}
	p.edit(nodes)
	_, err := p.run("reload")
	succeed(t, err)
	p.replaceBy(former)
	p.expectAllKeys()
	p.settings = []string{cachePool}
	p.edit(nodes)
	_, err = p.run("reload")
	succeed(t, err)
	p.expectAllKeys()
}

func TestServersInALaterFormatAreNeitherUsedNorEmptied(t *testing.T) {
	t.Parallel()
	for mode, database := range map[string]string{cachePool: "15", durablePool: "0"} {
		list := startRedis(t, 1)
		server := dial(t, list[0].Addr())
		writeKeys(t, server, "k")
		server.do("SELECT", database)
		server.do("SET", state.MarkerKey, `{"pool":"main","epoch":7,"replicas":[]}`)
		server.do("SET", state.FormatKey, `{"format":99,"release":"9.0.0","more":true}`)
		r := startReloadable(t, "topology: {sole_proxy: true}\n"+sharedBy(slices.Concat(list, startRedis(t, 2)), 3)+"    "+mode+"\n")
		eventually(t, "the log names the release", func() bool { return r.log.contains("format 99", "9.0.0") })
		if reply := dial(t, r.addr).do("KEYS", "k*"); strings.Contains(reply, "k1") {
			t.Errorf("%s: the server is used: %.60q", mode, reply)
		}
		if n := readableKeys(dial(t, list[0].Addr()), "k"); n != leftoverKeys {
			t.Errorf("%s: %d keys are left", mode, n)
		}
	}
}

// changeNotices replaces a text in the plans on servers of a cache. It returns false unless all of them have had it.
func changeNotices(t *testing.T, list []*redistest.Server, old, next string) bool {
	for _, s := range list {
		w := dial(t, s.Addr())
		w.do("SELECT", "15")
		notice := strings.Split(w.do("GET", state.NoticeKey), "\r\n")[1]
		if !strings.Contains(notice, old) {
			return false
		}
		w.do("SET", state.NoticeKey, strings.Replace(notice, old, next, 1))
	}
	return true
}

func TestFleetStatesItsFormatAndAFollowerRefusesALaterOne(t *testing.T) {
	t.Parallel()
	list := startRedis(t, 3)
	nodes := nodesAt(list...)
	p := startManaged(t, cachePool, []option{newRaftMembers(t, 1).inFleet}, nodes, nil)
	p.await("the member has stated its release and its format", func() bool {
		state := p.http.poolState(t).Fleet
		return state != nil && slices.ContainsFunc(state.Members, func(m api.Member) bool { return m.Release == app.Version && m.Format == 6 })
	})
	p.uses(nodes)
	p.Kill()
	if !changeNotices(t, list, `{"format":6,`, `{"format":99,`) {
		t.Fatal("the plan states no format")
	}
	follower := deploy(t, currentProgram(t), inFleet(nil), nodes)
	follower.await("the follower names the format", func() bool { return strings.Contains(follower.http.poolState(t).Trouble, "format 99") })
	if _, err := follower.Do("GET", "k"); err == nil {
		t.Error("the follower serves the pool")
	}
}

func TestRelease040ServesAPoolWhoseStraysWaitForADeadNode(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	p, s := strandStrays(t, startSole)
	p.replaceBy(buildRelease(t, release040))
	succeed(t, s[2].Restart())
	p.awaitOutput("Brought", "rehome", "main", "--yes")
	expectPlain(t, p.Addr(), s...)
}
