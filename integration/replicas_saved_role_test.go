package integration

import (
	"fmt"
	"strings"
	"testing"

	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// reinstall gives a server other options, and the program at a path unless that is "". It does not restart the server.
func reinstall(t *testing.T, s *redistest.Server, path string, options ...string) {
	t.Helper()
	program, err := redistest.Redis(append(options, noSyncDelay...)...)
	succeed(t, err)
	if path != "" {
		program.Path = path
	}
	succeed(t, s.Reinstall(program))
}

func TestReplicaofAsAnArgumentIsAFindingUntilItIsRemoved(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	first := startCopy(t)
	second := startCopy(t, "replicaof", fmt.Sprint("127.0.0.1 ", first.Port()))
	p := startSole(t, durablePool, nodeWith(first, second))
	warning := second.Addr() + " was started with replicaof"
	p.advises("saved_role", warning)

	p.switchTo("a", second) // the server shows it no longer
	succeed(t, p.Restart())
	p.advises("saved_role", warning)
	p.prints(warning, "check", "--servers")

	p.switchTo("a", first)
	reinstall(t, second, "")
	succeed(t, second.Restart())
	p.awaitEndOf("saved_role")
}

func TestReplicaofArgumentBesideARewrittenFileCopiesNothing(t *testing.T) {
	tier.Long(t)
	tier.Needs(t, tier.Race)
	t.Parallel()
	first := startCopy(t)
	second := startRewritableWith(t, "", "replicaof", fmt.Sprint("127.0.0.1 ", first.Port()))
	eventually(t, "the replica follows", func() bool { return link(second) == "connected" })
	execute(t, second, "REPLICAOF", "NO", "ONE")
	execute(t, second, "CONFIG", "REWRITE")
	p := startSole(t, durablePool, nodeWith(first, second))
	p.awaitCopies(1)
	p.awaitEndOf("saved_role")
	p.Kill()
	second.Kill()
	execute(t, first, "CONFIG", "RESETSTAT")
	succeed(t, second.Restart())
	eventually(t, "the server is refused", func() bool { return hasRefusedLogin(t, first) })
}

// hasRefusedLogin reports whether the statistics of a server count a wrong password.
func hasRefusedLogin(t *testing.T, s *redistest.Server) bool {
	t.Helper()
	return strings.Contains(fmt.Sprint(execute(t, s, "INFO", "errorstats")), "errorstat_WRONGPASS")
}

// rewriteFiles plays a configuration tool, and waits until the password that it has saved is out of use.
func (p *managedPool) rewriteFiles(primary, replica *redistest.Server) {
	p.t.Helper()
	p.awaitCopies(1)
	execute(p.t, primary, "CONFIG", "REWRITE")
	saved := execute(p.t, primary, "ACL", "LIST")
	execute(p.t, replica, "CONFIG", "REWRITE")
	p.await("the replica has another password", func() bool { return !replies(primary, saved, "ACL", "LIST") })
}

func TestRoleThatConfigRewriteHasSavedCopiesNoOlderData(t *testing.T) {
	tier.Long(t)
	tier.Needs(t, tier.Race)
	t.Parallel()
	for _, failsOver := range []bool{true, false} {
		t.Run(fmt.Sprint("after a failover: ", failsOver), func(t *testing.T) {
			older, newer := startRewritable(t), startRewritable(t)
			p := startSole(t, durablePool, nodeWith(older, newer))
			p.rewriteFiles(older, newer)
			p.await("Ringmain has rewritten the file, too", func() bool { return calls(t, newer, "config|rewrite") > 1 })
			execute(t, p.Server, "SET", "k", "old")
			execute(t, older, "SAVE")
			if failsOver {
				p.awaitCopies(1)
				older.Kill()
				p.awaitServedBy(newer)
			}
			execute(t, p.Server, "SET", "k", "new")
			p.Kill()
			execute(t, newer, "SAVE")

			newer.Kill() // so that only its next process can be refused
			succeed(t, older.Restart())
			succeed(t, newer.Restart())
			eventually(t, "the newer server is a primary, or is refused", func() bool {
				return link(newer) == "" || hasRefusedLogin(t, older)
			})
			succeed(t, p.Restart())
			p.awaitServedBy(newer)
			expectFrom(t, p.Server, "new", "GET", "k")
		})
	}
}

func TestSavedRoleThatRingmainMayNotRewriteIsAFinding(t *testing.T) {
	tier.Long(t)
	tier.Needs(t, tier.Race)
	t.Parallel()
	const account = "user app on >secret ~* &* +@all -config|rewrite"
	primary, replica := startRewritable(t, account), startRewritable(t, account)
	p := startSole(t, durablePool, nodeWith(primary, replica), "auth: {username: app, password: secret}")
	p.rewriteFiles(primary, replica)
	p.advises("saved_role", "Permit CONFIG REWRITE")
	execute(t, replica, "ACL", "SETUSER", "app", "+config|rewrite")
	p.statusIs(0)
}
