package integration

import (
	"fmt"
	"strings"
	"testing"

	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

func TestFailoversWorkWithThePrintedAccount(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	inBothTopologies(t, func(t *testing.T, start starter) {
		const login = "auth: {username: app, password: PASSWORD}"
		s := []*redistest.Server{startRewritable(t), startRewritable(t), startRewritable(t)}
		o := operatorWith(t, "topology: {sole_proxy: true}\n"+
			poolText("managed: true, %s, health: {timeout: 10s}, nodes: [{address: '%s', replicas: ['%s']}]", login, s[0].Addr(), s[1].Addr()))
		printed := o.prints("ACL SETUSER app ", "check", "--acl")
		for _, server := range s {
			execute(t, server, words(strings.Fields(printed[strings.Index(printed, "ACL SETUSER"):]))...)
		}
		o.prints("servers: all of them can be used", "check", "--servers")
		for _, server := range s {
			if keys, changes := execute(t, server, "DBSIZE"), calls(t, server, "replicaof")+calls(t, server, "config|set"); keys != int64(0) || changes > 0 {
				t.Fatalf("the check has left %d keys, and made %d changes", keys, changes)
			}
		}

		p := start(t, durablePool, nodeWith(s[0], s[1]), login)
		p.awaitCopies(1)
		storePlain(t, p.Addr())
		p.change(nodeWith(s[0], s[2]), login)
		p.awaitCopies(1)
		p.switchTo("a", s[2])
		p.awaitCopies(1)
		p.prints("servers: all of them can be used", "check", "--servers") // the file has the roles the other way round
		expectNothingRefused(t, s...)
		p.awaitCopies(1)
		s[2].Kill()
		p.await("the replica takes over", func() bool { return link(s[0]) == "" })
		p.awaitServing()
		expectPlain(t, p.Addr(), s[0])
		expectNothingRefused(t, s[0])
	})
}

func expectNothingRefused(t *testing.T, list ...*redistest.Server) {
	t.Helper()
	for _, s := range list {
		if denied := fmt.Sprint(execute(t, s, "ACL", "LOG")); strings.Contains(denied, "username app") {
			t.Errorf("the server at %s has refused: %s", s.Addr(), denied)
		}
	}
}

// unfitServer makes a server that must not become a replica of a primary. reason is a part of the refusal.
type unfitServer struct {
	name, reason string
	start        func(t *testing.T, primary *redistest.Server) *redistest.Server
}

func withLines(lines ...string) func(*testing.T, *redistest.Server) *redistest.Server {
	return func(t *testing.T, _ *redistest.Server) *redistest.Server { return startRewritable(t, lines...) }
}

func followerByFile(t *testing.T, primary *redistest.Server) *redistest.Server {
	s := startRewritable(t, fmt.Sprint("replicaof 127.0.0.1 ", primary.Port()))
	eventually(t, "the replica follows", func() bool { return link(s) == "connected" })
	return s
}

var unfitServers = []unfitServer{
	{"REPLICAOF is forbidden", "use its primary endpoint", withLines("user default on nopass ~* &* +@all -replicaof")},
	{"CONFIG SET is forbidden", "use its primary endpoint", withLines("user default on nopass ~* &* +@all -config|set")},
	{"REPLICAOF is renamed", "use its primary endpoint", withLines(`rename-command REPLICAOF ""`)},
	{"ACL is renamed", "use its primary endpoint", withLines(`rename-command ACL ""`)},
	{"CONFIG is renamed", "use its primary endpoint", withLines(`rename-command CONFIG ""`)},
	{"its file has replicaof", "replicaof in its file", followerByFile},
	{"its file still has replicaof", "replicaof in its file", func(t *testing.T, primary *redistest.Server) *redistest.Server {
		s := followerByFile(t, primary)
		execute(t, s, "REPLICAOF", "NO", "ONE")
		return s
	}},
	{"it flushes before a full copy", "repl-diskless-load", func(t *testing.T, _ *redistest.Server) *redistest.Server {
		s := startRewritable(t)
		for _, mode := range []string{"flushdb", "flush-before-load"} {
			if _, err := s.Do("CONFIG", "SET", "repl-diskless-load", mode); err == nil {
				return s
			}
		}
		t.Skip("this server has no such mode")
		return nil
	}},
	{"a sentinel watches it", "SENTINEL REMOVE", func(t *testing.T, _ *redistest.Server) *redistest.Server {
		n := startWatched(t, "other")
		startSentinel(t, n)
		return n.primary
	}},
	{"it has other data", "use an empty server", func(t *testing.T, _ *redistest.Server) *redistest.Server {
		s := startRewritable(t)
		execute(t, s, "SET", "precious", "1")
		return s
	}},
}

func TestUnfitReplicasAreRefusedByCheckReloadAndStart(t *testing.T) {
	tier.Long(t)
	tier.Needs(t, tier.Race, tier.Newer)
	t.Parallel()
	for _, unfit := range unfitServers {
		t.Run(unfit.name, func(t *testing.T) {
			primary := startRewritable(t)
			p := startSole(t, durablePool, nodeWith(primary))
			execute(t, p.Server, "SET", "k", "v")
			replica := unfit.start(t, primary)
			orders := calls(t, replica, "replicaof")
			p.write(nodeWith(primary, replica))
			p.refuses(unfit.reason, "check", "--servers")
			p.refuses(unfit.reason, "reload")

			succeed(t, p.Restart())
			p.await("the replica stays out", func() bool {
				out, _ := p.runWithin(testTimeout, "servers", "main")
				return strings.Contains(out, unfit.reason)
			})
			if value := execute(t, p.Server, "GET", "k"); value != "v" || calls(t, replica, "replicaof") != orders {
				t.Errorf("GET returns %v, and the server got %d times REPLICAOF", value, calls(t, replica, "replicaof")-orders)
			}
		})
	}
}

// The steps are those of "Keep your servers" in docs/move-in.md.
func TestWayFromSentinelHasNoDowntime(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	for _, from := range []string{"unmanaged", "managed", "fleet"} {
		t.Run(from, func(t *testing.T) {
			n := startWatched(t, "a")
			execute(t, n.replica, "CONFIG", "REWRITE") // as after a failover by Sentinel
			sentinel := startSentinel(t, n)
			var p *managedPool
			switch from {
			case "unmanaged":
				p = startSole(t, "managed: false", nil, append(bySentinel(sentinel, n), "moves: {}")...)
			case "managed":
				p = startSole(t, durablePool, nil, bySentinel(sentinel, n)...)
			case "fleet":
				p = startManagedFleet(t, durablePool, nil, bySentinel(sentinel, n)...)
			}
			storePlain(t, p.Addr())
			finish := incrementThrough(t, p.addresses())

			switch from {
			case "unmanaged":
				p.change(nodeWith(n.primary), "moves: {}")
				p.mode = durablePool
			case "fleet":
				p.prints("", "servers", "main", "move", "a", n.primary.Addr(), "--yes")
			}
			p.change(nodeWith(n.primary))

			p.write(nodeWith(n.primary, n.replica))
			p.refuses("SENTINEL REMOVE", "reload")
			execute(t, sentinel, "SENTINEL", "REMOVE", "a")
			eventually(t, "the sentinel has left", func() bool {
				return !strings.Contains(fmt.Sprint(execute(t, n.primary, "CLIENT", "LIST"), execute(t, n.replica, "CLIENT", "LIST")), "sentinel-")
			})
			p.refuses("CONFIG REWRITE", "reload")
			execute(t, n.replica, "REPLICAOF", "NO", "ONE")
			execute(t, n.replica, "CONFIG", "REWRITE")
			p.change(nodeWith(n.primary, n.replica))
			p.awaitCopies(1)
			p.switchTo("a", n.replica)
			finish()
			expectPlain(t, p.Addr(), n.replica)
		})
	}
}
