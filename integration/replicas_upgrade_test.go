//go:build linux

package integration

import (
	"fmt"
	"os"
	"slices"
	"testing"

	"ringmain/internal/testkit/tier"
)

// The processes of a sole proxy do not overlap, so the markers are all that the release hands over.
func TestReleasedSoleProxyIsUpgradedUnderLoadWhilePrimariesFail(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	p := startReplicatedWith(t, buildRelease(t, release080), oneProxy, []int{2})
	n, u := p.nodes[0], &upgradable{Server: p.Server}
	u.track(t)
	p.runProgram(currentProgram(t))

	// The release may get to any step of this failover. If it promotes nobody, its successor waits until the primary answers.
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
			t.Fatal("the new process runs the release")
		}
		p.inject(n, primaryKilledAhead, served)
	})
}

// Each release coordinates failovers.
func TestReleasedFleetIsUpgradedUnderLoadWhilePrimariesFail(t *testing.T) {
	tier.Variant(t, "the same with a fleet")
	t.Parallel()
	released := buildRelease(t, release080)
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

// runProgram makes the next start of each proxy run a program.
func (p *replicatedPool) runProgram(program string) {
	p.t.Helper()
	for _, d := range p.proxies {
		succeed(p.t, os.Remove(d.program))
		succeed(p.t, os.Symlink(program, d.program))
	}
}
