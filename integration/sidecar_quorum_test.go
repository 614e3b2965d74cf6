package integration

import (
	"testing"

	"ringmain/internal/testkit/tier"
)

// addSidecars starts identical sidecars, and their applications as soon as they listen.
func (f *auditedFleet) addSidecars(n int) {
	f.t.Helper()
	const settings = "topology: {store: quorum, quorum: safe, max_members: 3}\ndatabases: [0, 1]"
	for _, p := range f.add(n, currentProgram(f.t), settings) {
		p.startApplications()
	}
}

// replaceOldest replaces n sidecars one by one. It stops and kills them in turn.
func (f *auditedFleet) replaceOldest(n int) {
	f.t.Helper()
	for i := range n {
		if i%2 == 0 {
			f.proxies[0].stop()
		} else {
			f.proxies[0].kill()
		}
		f.proxies = f.proxies[1:]
		f.addSidecars(1)
	}
}

func (f *auditedFleet) killAll() {
	for _, p := range f.proxies {
		p.leaving.Store(true)
		p.Kill()
	}
	f.proxies = nil
}

// After quorum init, nobody runs a command of Ringmain. The end of the test checks all replies: see auditedFleet.check.
func TestTenSidecarsAreReplacedWhileServersOfBothKindsFail(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	const sidecars, databases = 10, 2
	f := startAuditedFleet(t, currentProgram(t), databases)
	f.addSidecars(sidecars)
	f.recovers()
	eventually(t, "the patterns are settled", f.proxies[0].isSettled)
	for _, s := range f.cache {
		for database := range databases {
			if keys, err := keysIn(s, database); err != nil || keys < sidecars {
				t.Fatalf("%s has only %d keys in database %d: %v", s.Addr(), keys, database, err)
			}
		}
	}

	endOfCache, endOfQuorum := f.hang(f.cache[0]), f.wipe(f.quorum[0])
	f.replaceOldest(2)
	f.outlasts("while the cache hangs, and the quorum has lost a disk", endOfCache, endOfQuorum)

	endOfCache, endOfQuorum = f.wipe(f.cache[1]), f.crash(f.quorum[1])
	f.replaceOldest(sidecars - 2)
	f.outlasts("after all were replaced one by one", endOfCache, endOfQuorum)

	// The servers return while there is no sidecar, so no process has seen what they have missed.
	endOfCache, endOfQuorum = f.crash(f.cache[2]), f.wipe(f.quorum[2])
	f.serves("while two servers are down")
	f.works()
	f.killAll()
	succeed(t, endOfCache())
	succeed(t, endOfQuorum())
	f.addSidecars(sidecars)
	f.recovers()

	// Now they fail while there is none. Both servers that are left of the quorum have been repaired.
	f.killAll()
	endOfCache, endOfQuorum = f.crash(f.cache[0]), f.hang(f.quorum[1])
	f.addSidecars(sidecars)
	f.outlasts("after a start without two servers", endOfCache, endOfQuorum)
}
