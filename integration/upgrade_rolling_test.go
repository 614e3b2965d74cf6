//go:build linux

package integration

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"ringmain/internal/testkit/tier"
)

// restartWith restarts proxies one at a time, with their files as they are, and another program. The cache must keep its keys.
func (f *auditedFleet) restartWith(program string, list ...*auditedProxy) {
	f.t.Helper()
	for _, p := range list {
		value, w := f.now().String(), dial(f.t, p.Addr())
		for i := range fleetKeys {
			eventually(f.t, "a key is written", func() bool { return w.do("SET", fmt.Sprint(i, "-kept"), value) == "+OK\r\n" })
		}
		before := f.audit.Counts()
		p.stop()
		succeed(f.t, p.Reinstall(p.running(program)))
		succeed(f.t, p.Restart())
		f.serves("after a restart")
		p.startApplications()
		f.works()
		// On a busy machine, permits expire and votes time out.
		if errors := f.audit.Counts().Errors - before.Errors; errors > 0 && torture() {
			f.t.Errorf("the restart of %s fails %d commands", p.Addr(), errors)
		}
		w = dial(f.t, p.Addr())
		for i := range fleetKeys {
			var reply string
			eventually(f.t, "a key is read", func() bool {
				reply = w.do("GET", fmt.Sprint(i, "-kept"))
				return reply[0] != '-'
			})
			expect(f.t, "a key from before the restart", reply, fmt.Sprintf("$%d\r\n%s\r\n", len(value), value))
		}
	}
}

// coordinatorLast returns the members in that order.
func coordinatorLast(t *testing.T, members []*auditedProxy) []*auditedProxy {
	t.Helper()
	i := -1
	eventually(t, "a member decides", func() bool {
		i = slices.IndexFunc(members, func(p *auditedProxy) bool { return p.http.poolState(t).View.Decides })
		return i >= 0
	})
	return slices.Concat(members[i+1:], members[:i+1])
}

// passRole stops some proxies until one of the others decides, and starts them again.
func (f *auditedFleet) passRole(from, to []*auditedProxy) {
	f.t.Helper()
	for _, p := range from {
		p.stop()
	}
	coordinatorLast(f.t, to)
	for _, p := range from {
		succeed(f.t, p.Restart())
	}
	f.serves("under another coordinator")
	for _, p := range from {
		p.startApplications()
	}
}

// passRole restarts coordinators until one of some members decides.
func (p *replicatedPool) passRole(to []*deployed) {
	p.t.Helper()
	for range 20 {
		d := p.coordinator()
		if slices.Contains(to, d) {
			return
		}
		succeed(p.t, d.Terminate(testTimeout))
		p.coordinator()
		succeed(p.t, d.Restart())
		p.awaitInSync()
	}
	p.t.Fatal("the role does not pass")
}

// withBothFormats runs a test on a pool as the release has made it, and on one whose format nobody has raised. For that, the test must
// call prepare with the file of a member.
func withBothFormats(t *testing.T, lower string, test func(t *testing.T, released string, prepare func(file string))) {
	tier.Long(t)
	t.Parallel()
	released := buildRelease(t, release080)
	t.Run("raised", func(t *testing.T) { test(t, released, func(string) {}) })
	t.Run("never_raised", func(t *testing.T) {
		test(t, released, func(file string) {
			if out, err := exec.CommandContext(t.Context(), released, "format", "main", lower, "--config", file).CombinedOutput(); err != nil {
				t.Fatalf("%v: %s", err, out)
			}
		})
	})
}

// The quorum is the fleet's store, and has its locks and counters. One sidecar is a standby. The role passes back and forth, and
// servers fail under a coordinator of each release, while proxies of the other one serve.
func TestReleasedSidecarsAreUpgradedOneByOneUnderLoad(t *testing.T) {
	withBothFormats(t, "5", func(t *testing.T, released string, prepare func(string)) {
		current := currentProgram(t)
		f := startAuditedFleet(t, released, 1)
		sidecars := f.add(4, released, "topology: {store: quorum, quorum: safe, max_members: 3}")
		follower := f.add(1, released, "topology: {store: follow}")[0]
		for _, p := range f.proxies {
			p.startApplications()
		}
		f.recovers()
		name := fleetNameOn(t, f.cache[0])
		sidecars = coordinatorLast(t, sidecars)
		prepare(filepath.Join(sidecars[3].Dir(), "config.yaml"))

		f.restartWith(current, sidecars[:2]...)
		f.outlasts("under a coordinator of the release", f.hang(f.cache[1]), f.crash(f.quorum[1]))
		f.passRole(sidecars[2:], sidecars[:2])
		awaitRosters(t, f.cache...)
		f.passRole(sidecars[:2], sidecars[2:])
		f.outlasts("after the release has taken over again", f.crash(f.cache[2]))
		f.restartWith(current, sidecars[2:]...)
		f.outlasts("with a follower of the release", f.crash(f.cache[0]), f.wipe(f.quorum[0]))
		f.restartWith(current, follower)
		eventually(t, "the upgraded fleet settles its patterns", follower.isSettled)
		expectEqual(t, "the fleet's name", fleetNameOn(t, f.cache[0]), name)
	})
}

func TestReleasedDurableFleetIsUpgradedOneByOneUnderLoad(t *testing.T) {
	withBothFormats(t, "2", func(t *testing.T, released string, prepare func(string)) {
		p := newReplicated(t, []int{2, 2, 2}, appendOnly...).start(released, fourProxies)
		storePlain(t, p.Addr())
		prepare(p.file)
		current, members := currentProgram(t), p.proxies[:3]
		upgrade := func(d *deployed) {
			d.replaceBy(current)
			p.awaitInSync()
		}
		p.audited("an upgraded member decides", func(served func()) {
			upgrade(members[0])
			p.passRole(members[:1])
			p.awaitCounting()
			p.inject(p.nodes[0], primaryKilledAhead, served)
		})
		p.audited("the release takes over again", func(served func()) {
			p.passRole(members[1:])
			p.inject(p.nodes[1], primaryKilledAhead, served)
		})
		p.audited("the follower is upgraded last", func(served func()) {
			upgrade(members[1])
			upgrade(members[2])
			p.inject(p.nodes[2], primaryKilledAhead, served)
			upgrade(p.last())
		})
		p.awaitCounting()
		p.audited("all servers restart", func(func()) { // without write counters, this needs an operator
			p.crashServers()
			p.startServers()
		})
		expectEqual(t, "the keys", countPlain(t, p.Addr()), plainKeys)
	})
}
