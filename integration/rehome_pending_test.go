package integration

import (
	"testing"

	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// cleanSpares runs clean on all servers, and expects that they keep all plain keys.
func (p *managedPool) cleanSpares(s []*redistest.Server) {
	p.t.Helper()
	p.awaitOutput("has yet to bring home", "clean", "main", "--leftovers", "--yes")
	expectEqual(p.t, "the stored keys", len(keysOnServers(p.t, s, 0)), plainKeys)
}

func TestCleanSparesWhatRehomeHasMissedWhileANodeWasOut(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	for name, out := range map[string]int{"the source": 0, "the home": 2} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			aloneAndInAFleet(t, func(t *testing.T, start starter) {
				s := startRedis(t, 3, "appendonly", "yes", "appendfsync", "no")
				p := start(t, durablePool, nodesAt(s...))
				p.uses(nodesAt(s...))
				storePlain(t, s[0].Addr())
				s[out].Kill()
				p.awaitOutput("Node "+nodeName(out)+" is out", "rehome", "main", "--yes")
				succeed(t, s[out].Restart())
				p.awaitStrays()
				p.cleanSpares(s)
				p.killAndRestart()
				p.awaitStrays()
				p.cleanSpares(s)
				p.must("rehome", "main", "--yes")
				expectPlain(t, p.Addr(), s...)

				// Nobody has asked for these.
				storePlain(t, s[0].Addr())
				p.must("clean", "main", "--leftovers", "--yes")
				expectPlain(t, p.Addr(), s...)
			})
		})
	}
}

func TestCleanSparesTheStraysOfAFailedRehomeUntilItIsWithdrawn(t *testing.T) {
	t.Parallel()
	s := startRedis(t, 2)
	p := startSole(t, durablePool, nodesAt(s...))
	storePlain(t, s[0].Addr())
	execute(t, s[1], "ACL", "SETUSER", "default", "-restore")
	p.refuses("RESTORE", "rehome", "main", "--yes")
	p.cleanSpares(s)
	p.refuses("leave out --yes", "rehome", "main", "--withdraw", "--yes")
	p.prints("no longer spares", "rehome", "main", "--withdraw")
	p.restart()
	p.awaitServing()
	p.must("clean", "main", "--leftovers", "--yes")
	expectEqual(t, "the strays", p.rehome().Keys, 0)
}
