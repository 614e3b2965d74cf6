package integration

import (
	"fmt"
	"strings"
	"testing"

	"ringmain/internal/config"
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

// accepting reloads the pool with the same nodes, and with these risks as the only accepted ones.
func (p *managedPool) accepting(nodes []string, risks ...config.Risk) {
	p.t.Helper()
	for _, d := range p.proxies {
		d.head = fmt.Sprintf("accept: %v\n", risks) + d.head[strings.Index(d.head, "listeners:"):]
	}
	p.change(nodes)
}

// startFollower starts a server with --replicaof.
func startFollower(t *testing.T, primary *redistest.Server, options ...string) *redistest.Server {
	t.Helper()
	return startCopy(t, append(options, "replicaof", fmt.Sprint("127.0.0.1 ", primary.Port()))...)
}

// removeRole restarts a server empty, and without its arguments.
func removeRole(t *testing.T, s *redistest.Server) {
	t.Helper()
	execute(t, s, "REPLICAOF", "NO", "ONE")
	execute(t, s, "FLUSHALL")
	execute(t, s, "SAVE") // a full copy leaves a dump
	reinstall(t, s, "")
	succeed(t, s.Restart())
}

const refusedRole = " has a saved replicaof"

func TestNewPoolAndReloadRefuseASavedRoleUntilItIsRemoved(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	first := startCopy(t)
	second, third := startFollower(t, first), startFollower(t, first)
	d := deployWith(t, currentProgram(t), soleProxy, nodeWith(first, second), durablePool)
	p := &managedPool{deployed: d, t: t, proxies: []*deployed{d}, mode: durablePool}
	p.refuses(second.Addr()+refusedRole, "check", "--servers")
	p.await("status names the server and the cure", func() bool {
		out, err := p.runWithin(testTimeout, "status")
		return err != nil && strings.Contains(out, second.Addr()+" that"+refusedRole) && strings.Contains(out, "RINGMAIN_ACCEPT=saved_roles")
	})
	expectNoKeys(t, first)
	removeRole(t, second)
	p.awaitServing()
	p.awaitCopies(1)

	p.write(nodeWith(first, second, third))
	p.refuses(third.Addr()+refusedRole, "check", "--servers")
	p.refuses(third.Addr()+refusedRole, "reload")
	removeRole(t, third)
	p.change(nodeWith(first, second, third))
	p.awaitCopies(2)
}

func TestNewPoolNamesItsMissingPrimaryBeforeASavedRole(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	first := startCopy(t)
	second := startFollower(t, first)
	first.Kill()
	d := deployWith(t, currentProgram(t), soleProxy, nodeWith(first, second), durablePool)
	var status string
	d.await("status names the primary", func() bool {
		status, _ = d.runWithin(testTimeout, "status")
		return strings.Contains(status, "waits for its server at "+first.Addr())
	})
	lacks(t, status, refusedRole)
}

// startWithSavedRole starts a pool whose replica in sync has come back with --replicaof. Both servers have append-only files.
func startWithSavedRole(t *testing.T) (p *managedPool, first, second *redistest.Server) {
	saving := []string{"appendonly", "yes", "appendfsync", "always"}
	first, second = startCopy(t, saving...), startCopy(t, saving...)
	p = startSole(t, durablePool, nodeWith(first, second))
	p.awaitCopies(1)
	reinstall(t, second, "", append(saving, "replicaof", fmt.Sprint("127.0.0.1 ", first.Port()))...)
	succeed(t, second.Restart())
	p.advises("saved_role", second.Addr()+" was started with replicaof")
	p.awaitCopies(1)
	execute(t, p.Server, "SET", "k", "v")
	return p, first, second
}

func TestReplicaWithASavedRoleOnlyTakesOverByForce(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	p, first, second := startWithSavedRole(t)
	awaitRefusal := func() {
		p.await("the node says why it waits", func() bool {
			node, _ := p.nodeState(second)
			return strings.Contains(node.Reason, second.Addr()+refusedRole)
		})
	}
	p.refuses(refusedRole, "failover", "main", "a")
	p.prints("was started with replicaof", "check", "--servers")
	succeed(t, p.Restart())
	p.awaitServing()
	p.awaitCopies(1)

	first.Kill()
	awaitRefusal()
	succeed(t, first.Restart())
	p.awaitServedBy(first)
	expectFrom(t, p.Server, "v", "GET", "k")

	p.awaitCopies(1)
	first.Kill()
	awaitRefusal()
	p.must("failover", "main", "a", "--to", second.Addr(), "--force")
	p.awaitServedBy(second)
	expectFrom(t, p.Server, "v", "GET", "k")
}

func TestAcceptedReplicaofArgumentIsAFindingUntilItIsRemoved(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	first := startCopy(t)
	second := startFollower(t, first)
	p := startSole(t, durablePool, nodeWith(first))
	p.accepting(nodeWith(first, second), config.SavedRoles)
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
