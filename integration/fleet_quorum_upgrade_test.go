package integration

import (
	"fmt"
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

// The quorum is the fleet's store, and has its locks and counters. Servers fail under a coordinator of each release, while proxies of the
// other one serve.
func TestReleasedFleetWithAQuorumIsUpgradedAndRolledBackUnderLoad(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	upgradeFleetWithAQuorum(t, release080)
}

func TestFleetOf070WithAQuorumIsUpgradedAndRolledBackUnderLoad(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	upgradeFleetWithAQuorum(t, release070)
}

func upgradeFleetWithAQuorum(t *testing.T, release string) {
	released, current := buildRelease(t, release), currentProgram(t)
	f := startAuditedFleet(t, released, 1)
	members := f.add(3, released, "topology: {store: quorum, quorum: safe}")
	follower := f.add(1, released, "topology: {store: follow}")[0]
	for _, p := range f.proxies {
		p.startApplications()
	}
	f.recovers()
	name := fleetNameOn(t, f.cache[0])

	members = coordinatorLast(t, members)
	f.restartWith(current, members...)
	f.outlasts("with a follower of the release", f.crash(f.cache[0]), f.wipe(f.quorum[0]))
	f.restartWith(current, follower)
	eventually(t, "the upgraded fleet settles its patterns", follower.isSettled)

	members = coordinatorLast(t, members)
	f.restartWith(released, members[:2]...)
	f.outlasts("with members of both releases", f.hang(f.cache[1]), f.crash(f.quorum[1]))
	f.restartWith(released, members[2])
	f.outlasts("under a coordinator of the release", f.crash(f.cache[2]), f.wipe(f.quorum[2]))
	f.restartWith(released, follower)

	if now := fleetNameOn(t, f.cache[0]); now != name {
		t.Errorf("the plan of fleet %s is lost: the servers have that of %s", name, now)
	}
}
