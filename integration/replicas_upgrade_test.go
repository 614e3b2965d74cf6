//go:build linux

package integration

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"ringmain/internal/testkit/tier"
)

// The processes of a sole proxy do not overlap, so the markers are all that 0.4.0 hands over.
func TestSoleProxyOf040IsUpgradedUnderLoadWhilePrimariesFail(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	p := startReplicatedWith(t, buildRelease(t, release040), oneProxy, []int{2})
	n, u := p.nodes[0], &upgradable{Server: p.Server}
	u.track(t)
	p.runProgram(currentProgram(t))

	// 0.4.0 may get to any step of this failover. If it promotes nobody, its successor waits until the primary answers.
	killedInHandOver := nodeFault{"the primary is killed as the hand-over begins", func(f faultScene) bool {
		if !f.primary.crashIfReplaceable() {
			return false
		}
		u.upgrade(t)
		t.Log("the replica is promoted before the primary is back:", !isReplica(f.replica))
		f.primary.restartEmpty()
		p.await("the replica has taken over", func() bool { return p.roles(n).primary == f.replica })
		f.served()
		return true
	}}
	p.audited("primaries fail before, during and after an upgrade", func(served func()) {
		p.inject(n, primaryKilledAhead, served)
		p.inject(n, killedInHandOver, served)
		if !runsCurrentProgram(t, u.pid) {
			t.Fatal("the new process runs 0.4.0")
		}
		p.inject(n, primaryKilledAhead, served)
	})
}

func TestFleetOf040IsUpgradedUnderLoadWhilePrimariesFail(t *testing.T) {
	tier.Variant(t, "the same with a fleet")
	t.Parallel()
	upgradeFleetWhilePrimariesFail(t, buildRelease(t, release040))
}

func TestFleetOf050IsUpgradedUnderLoadWhilePrimariesFailAndGoesBack(t *testing.T) {
	tier.Variant(t, "the same with failovers while the releases are mixed")
	t.Parallel()
	released := buildRelease(t, release050)
	p := upgradeFleetWhilePrimariesFail(t, released)
	p.audited("primaries fail on the way back", func(served func()) {
		for i, d := range slices.Clone(p.proxies) {
			d.replaceBy(released)
			p.awaitInSync()
			if i == 1 || i == len(p.proxies)-1 {
				p.inject(p.nodes[0], primaryKilledAhead, served)
			}
		}
	})
}

// upgradeFleetWhilePrimariesFail starts a fleet with a released program, and upgrades it under load. Each release coordinates failovers.
func upgradeFleetWhilePrimariesFail(t *testing.T, released string) *replicatedPool {
	t.Helper()
	p := startReplicatedWith(t, released, fourProxies, []int{2, 2})
	p.proxies = append(p.proxies, deployWith(t, released, inFleet(nil), linesOf(p.nodes...), p.settings...))
	p.awaitInSync()
	members, followers := slices.Clone(p.proxies[:3]), slices.Clone(p.proxies[3:])
	upgrade := func(proxies ...*deployed) {
		for _, d := range proxies {
			d.replaceBy(currentProgram(t))
			p.awaitInSync()
		}
	}
	p.audited("primaries fail during an upgrade", func(served func()) {
		upgrade(members[0], followers[0])
		p.failOverBeside(members[0], served) // the release coordinates
		upgrade(members[1])
		p.failOverBeside(members[2], served) // the current program does
		upgrade(members[2], followers[1])
	})
	return p
}

// The pool has format 4, and its replicas work as in format 3.
func TestPoolAndBackupOf050ServeAfterAnUpgradeAndARollback(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	released := buildRelease(t, release050)
	p := startReplicatedWith(t, released, fourProxies, []int{2, 2}, spreadCache)
	storePlain(t, p.Addr())
	backup := filepath.Join(t.TempDir(), "backup")
	p.runOwnProgram(nil, "backup", backup)
	p.upgradeAndGoBack(released)
	expectRestored(t, backup)
}

func TestFleetOf060ServesAfterAnUpgradeAndARollback(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	released := buildRelease(t, release060)
	p := startReplicatedWith(t, released, fourProxies, []int{2, 2}, spreadCache)
	storePlain(t, p.Addr())
	p.upgradeAndGoBack(released)
}

// upgradeAndGoBack replaces the proxies under load, first by the current program and then by the released one. A primary fails after each
// round. The pool must have `spread`, and the keys of storePlain.
func (p *replicatedPool) upgradeAndGoBack(released string) {
	t := p.t
	t.Helper()
	for _, program := range []string{currentProgram(t), released} {
		p.audited("the proxies are replaced, and a primary fails", func(served func()) {
			for _, d := range p.proxies {
				d.replaceBy(program)
				p.awaitInSync()
			}
			p.inject(p.nodes[0], primaryKilledAhead, served)
		})
		p.prints("has format 4", "format", "main")
		expectEqual(t, "the keys from before the upgrade", countPlain(t, p.Addr()), plainKeys)
	}
}

// failOverBeside kills the primary of the first node, and switches that of the second. odd is the only member with its release. It asks for
// the switch, while one of the others coordinates.
func (p *replicatedPool) failOverBeside(odd *deployed, served func()) {
	p.t.Helper()
	i := slices.Index(p.proxies, odd)
	p.proxies[0], p.proxies[i] = odd, p.proxies[0] // see primarySwitched
	for k, fault := range []nodeFault{primaryKilledAhead, primarySwitched} {
		p.inject(p.nodes[k], nodeFault{fault.name, func(f faultScene) bool {
			if p.coordinator() == odd {
				succeed(p.t, odd.Terminate(testTimeout))
				p.coordinator()
				succeed(p.t, odd.Restart())
				f.primary, f.replica = p.pair(f.node)
			}
			return fault.do(f) && p.coordinator() != odd // a starved machine can give it the role again
		}}, served)
	}
}

// runsCurrentProgram reports whether a process runs the program of this tree.
func runsCurrentProgram(t *testing.T, pid int) bool {
	t.Helper()
	running, err := os.Stat(fmt.Sprintf("/proc/%d/exe", pid))
	succeed(t, err)
	current, err := os.Stat(currentProgram(t))
	succeed(t, err)
	return os.SameFile(running, current)
}
