package integration

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"ringmain/internal/move"
	"ringmain/internal/state"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

func TestPoolMovesInFromAHostedServerThatKeepsItsKeys(t *testing.T) {
	alwaysWithBothTopologies(t, func(t *testing.T, proxies proxyCount) { moveInFromHosted(t, proxies, proxies == oneProxy) })
}

func TestFleetMovesInFromAServerWithAnACL(t *testing.T) {
	tier.Variant(t, "another way to forbid commands")
	moveInFromHosted(t, fourProxies, true)
}

// moveInFromHosted replaces a server by three nodes with replicas, none of which has room for all its keys.
func moveInFromHosted(t *testing.T, proxies proxyCount, byACL bool) {
	tier.Needs(t, tier.Turn)
	const password, values, size = "of-the-provider", 600, 24 << 10
	databases := []int{0, 2, 5}
	certs := newTestCerts(t)
	old := redistest.StartTLS(t, certs.files(), append(hostedOptions(password, byACL), "tls-auth-clients", "no")...)
	worker := connectDirectly(t, old.Server)
	for _, database := range databases {
		args := []any{"MSET", "anchored", database}
		for i := range values {
			args = append(args, fmt.Sprint("cache:", i), strings.Repeat("v", size))
		}
		for _, command := range [][]any{{"SELECT", database}, {"CLIENT", "SETNAME", "worker"}, args} {
			_, err := worker.Do(command...)
			succeed(t, err)
		}
	}
	stopWriter := keepVisiting(t, old.Server, "INCR", "direct")
	keepVisiting(t, old.Server, "PING")
	connectDirectly(t, old.Server, "INFO")

	generated := []string{"spread: ['cache:', load]", "strict_keys: true", "split_transactions: plain", "on_node_down: wait"}
	access := fmt.Sprintf("addresses: [{address: '%s', auth: {password: %s}, tls: {ca_file: '%s'}}]", old.Addr(), password, certs.ca)
	moving := append(slices.Clip(generated), access, keeping(old.Addr(), "rate: 0"))
	p := newReplicated(t, []int{2, 2, 2}, "maxmemory", "40mb", "appendonly", "yes")
	if start := []string{nodeAt("a", old, 1)}; proxies == oneProxy {
		p.managedPool = startSole(t, durablePool, start, moving...)
	} else {
		p.managedPool = startManagedFleet(t, durablePool, start, moving...)
	}
	p.prints("", "status", "--wait", "20s")

	var written int
	p.audited("the pool moves in", func(served func()) {
		p.write(linesOf(p.nodes...), moving...)
		p.prints("leaves, and keeps its data", "plan")
		p.reloadOthers()
		p.refuses("worker at 127.0.0.1:", "reload")
		p.advises("move_waits", "worker at 127.0.0.1:")
		succeed(t, worker.Close())
		p.advises("move_waits", "short connections from 127.0.0.1")
		served()
		written = stopWriter()
		p.awaitMove("the move is done", func(s *move.Status) bool { return s.Phase == move.Done })
	})
	p.awaitCounting()
	p.change(linesOf(p.nodes...), generated...)
	expectKeys := func(s *redistest.Server) {
		t.Helper()
		for _, database := range databases {
			keys := keysOnServers(t, []*redistest.Server{s}, database)
			keys = slices.DeleteFunc(keys, func(key string) bool { return strings.HasPrefix(key, "load") || key == "direct" })
			if len(keys) != values+1 {
				t.Fatalf("database %d at %s has %d of %d keys", database, s.Addr(), len(keys), values+1)
			}
		}
		expect(t, "the direct client's counter", fmt.Sprint(execute(t, s, "GET", "direct")), fmt.Sprint(written))
	}
	expectKeys(old.Server)

	p.audited("the old server is switched off", func(func()) { old.Kill() })
	for _, d := range p.proxies {
		d.Kill()
	}
	for _, d := range p.proxies {
		succeed(t, d.Restart())
	}
	p.awaitServing()
	p.awaitCounting()
	expectKeys(p.last().Server)
	p.statusIs(0, allIsWell)
}

func TestServerThatHasLeftWithItsDataDoesNotRejoinUnasked(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	list := startRedis(t, 3)
	old, before, after := list[0], nodesAt(list[0]), nodesAt(list[1:]...)
	storePlain(t, old.Addr())
	p := startSole(t, durablePool, before)
	p.write(after)
	p.prints("leaves, and is emptied", "plan")
	p.write(after, keeping(redistest.FreeAddress(t)))
	p.refuses("which the pool does not use", "reload", "--force")
	p.write(nodesAt(list...), keeping(old.Addr()))
	p.refuses("would stay in the pool and lose keys", "reload", "--force")
	p.write(after, keeping(old.Addr()))
	p.prints("has left, and keeps its data", "reload")

	p.write(before, keeping(old.Addr()))
	p.refuses("its values are outdated", "reload")
	p.write(before)
	p.refuses("has left a pool with its keys", "reload")
	p.refuses("has left a pool with its keys", "reload", "--force")
	p.write([]string{after[0] + " " + old.Addr(), after[1]})
	p.refuses("use an empty server", "reload")
	expectPlain(t, p.Addr(), list[1:]...)

	p.write(before)
	p.Kill()
	succeed(t, p.Restart())
	p.statusIs(4, "go back to the 3000 keys", "ringmain adopt")
	if reply, err := p.Do("GET", "plain1"); err == nil {
		t.Fatalf("the proxy serves the outdated value %v", reply)
	}
	p.prints("", "adopt", "main")
	p.awaitServing()
	expectPlain(t, p.Addr(), old)
}

func TestMoveWaitsForDirectClientsAcrossARestartAndAtItsSwitch(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	list := startRedis(t, 3)
	old, after := list[0], nodesAt(list[1:]...)
	storePlain(t, old.Addr())
	p := startSole(t, durablePool, nodesAt(old), keeping(old.Addr()))
	spare := connectDirectly(t, old, "CLIENT SETNAME spare")
	p.write(after, keeping(old.Addr(), "rate: 20"))
	p.refuses("spare at 127.0.0.1:", "reload")
	p.Kill()
	succeed(t, p.Restart())
	p.expects("spare at 127.0.0.1:")
	expectPlain(t, p.Addr(), old)

	succeed(t, spare.Close())
	p.awaitMove("keys are being copied", func(s *move.Status) bool { return s.Copied > 0 })
	connectDirectly(t, old, "CLIENT SETNAME late", "BLPOP jobs 0")
	p.write(after) // the server keeps its data all the same
	p.refuses("late at 127.0.0.1:", "reload")
	p.awaitMove("the switch waits", func(s *move.Status) bool { return s.Condition.Code == state.AwaitsClients })
	p.prints("has left, and keeps its data", "reload", "--force")
	expectPlain(t, p.Addr(), list[1:]...)
	expectKept(t, old)
}

func TestServerThatKeepsItsDataDoesNotLeaveByAFailoverUnasked(t *testing.T) {
	tier.Long(t)
	list := startRedis(t, 2, noSyncDelay...)
	old, replica := list[0], list[1]
	storePlain(t, old.Addr())
	both, after := []string{nodeAt("a", old, 1) + " " + replica.Addr()}, []string{nodeAt("a", replica, 1)}
	p := startMemberOf(t, durablePool, []string{nodeAt("a", old, 1)}, keeping(old.Addr()))
	p.change(both, keeping(old.Addr()))
	p.awaitCopies(1)

	const cause = "does not wait for clients that use it directly"
	p.write(after, keeping(old.Addr()))
	p.refuses(cause, "reload", "--force")
	p.write(both, keeping(old.Addr()))
	p.prints("", "failover", "--from", old.Addr(), "--wait", "1m")
	p.refuses(cause, "servers", "main", "replicas", "a", "none", "--yes")
	p.change(after)
	expectKept(t, old)
	expectKept(t, p.Server)
}

func TestServerThatHidesItsClientsStopsTheMove(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	list := startRedis(t, 2)
	old := list[0]
	storePlain(t, old.Addr())
	p := startSole(t, durablePool, nodesAt(old), keeping(old.Addr()))
	execute(t, old, "ACL", "SETUSER", "default", "-monitor")
	stop := keepVisiting(t, old, "GET", "plain1")
	p.write(nodesAt(list[1]), keeping(old.Addr()))
	p.refuses("short connections, which may also be health checks", "reload")
	execute(t, old, "ACL", "SETUSER", "default", "-client|list")
	stop()
	p.expects("needs CLIENT LIST")
	expectNoKeys(t, list[1])
}

func TestFleetOnlyMovesWhenAllMembersKeepTheData(t *testing.T) {
	tier.Long(t)
	list, raft := startRedis(t, 3), newRaftMembers(t, 3)
	old, after := list[0], []string{nodeAt("x", list[1], 1), nodeAt("y", list[2], 1)}
	storePlain(t, old.Addr())
	p := startManaged(t, durablePool, []option{raft.inFleet, raft.inFleet, raft.inFleet}, nodesAt(old), nil)
	keep := func(d *deployed) {
		d.settings = p.lines([]string{keeping(old.Addr())})
		d.edit(after)
		d.restart()
	}
	connectDirectly(t, old, "SUBSCRIBE news")
	keep(p.proxies[0])
	for _, d := range p.proxies[1:] {
		d.edit(after)
		d.must("reload")
	}
	p.expects("in moves.keep_data, too")
	p.refuses("in moves.keep_data, too", "servers", "main", "move", "a", list[1].Addr(), "--yes")

	keep(p.proxies[1])
	keep(p.proxies[2])
	p.expects("other clients use the server")
	p.prints("reloaded", "reload", "--force")
	p.uses(after)
	p.refuses("has left a pool with its keys", "servers", "main", "add", "z", old.Addr(), "--yes")
	expectKept(t, old)
	expectKept(t, p.Server)
}
