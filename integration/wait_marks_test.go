package integration

import (
	"strings"
	"testing"

	"ringmain/internal/config"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// restrictedAccount creates an account with these ACL rules on each server, and returns the option to use it.
func restrictedAccount(t *testing.T, list []*redistest.Server, rules string) option {
	t.Helper()
	command := []any{"ACL", "SETUSER", "proxy", "reset", "resetchannels", "on", ">secret"}
	for _, rule := range strings.Fields(rules) {
		command = append(command, rule)
	}
	for _, s := range list {
		mustDo(t, s, command...)
	}
	return func(c *config.Config) {
		mainPool(c).Auth = config.Auth{Username: "proxy", Password: config.NewSecret("secret")}
	}
}

// inMulti returns the reply to a command that is alone in a transaction.
func inMulti(w *wire, args ...string) string {
	w.send(array("MULTI") + array(args...) + array("EXEC"))
	return strings.TrimPrefix(w.replies(3)[2], "*1\r\n")
}

// checkWait checks that WAIT counts the replica of key's server if it has the client's writes, and only then.
func checkWait(t *testing.T, r *ringmain, replica *redistest.Server, key string) {
	t.Helper()
	w := dial(t, r.Addr())
	for _, protocol := range []string{"2", "3"} {
		w.do("HELLO", protocol)
		expect(t, "DEL", w.do("DEL", key), ":0\r\n") // so WAIT asks only this server
		expect(t, "WAIT with a healthy replica", w.do("WAIT", "1", "0"), ":1\r\n")
		succeed(t, replica.Stop())
		expect(t, "RPUSH", w.do("RPUSH", key, "v", "v"), ":2\r\n")
		expect(t, "WAIT while the replica hangs", w.do("WAIT", "1", "20"), ":0\r\n")
		expect(t, "WAIT for no replica while it hangs", w.do("WAIT", "0", "0"), ":0\r\n")
		succeed(t, replica.Continue())
		expect(t, "WAIT when the replica has recovered", w.do("WAIT", "1", "0"), ":1\r\n")
		succeed(t, replica.Stop())
		w.do("BLPOP", key, "0") // a write on a dedicated connection
		expect(t, "WAIT within MULTI while the replica hangs", inMulti(w, "WAIT", "1", "0"), ":0\r\n")
		succeed(t, replica.Continue())
		expect(t, "DEL", w.do("DEL", key), ":1\r\n")
	}
	expect(t, "WAIT at the end", w.do("WAIT", "1", "0"), ":1\r\n")
}

func startWithReplica(t *testing.T, options ...string) (primary, replica *redistest.Server) {
	t.Helper()
	list := startRedis(t, 2, append(options, "repl-diskless-sync-delay", "0")...)
	setReplicaOf(t, list[1], list[0])
	return list[0], list[1]
}

func TestWaitCountsRightWhateverTheAccountMayDo(t *testing.T) {
	tier.Needs(t, tier.Newer)
	primary, replica := startWithReplica(t)
	for name, rules := range map[string]string{
		"everything":           "~* &* +@all",
		"no channels":          "~* +@all",
		"no SPUBLISH":          "~* &* +@all -spublish",
		"only keys of the app": "~app:* +@all",
	} {
		t.Run(name, func(t *testing.T) {
			r := start(t, servers(primary), loops(1), restrictedAccount(t, []*redistest.Server{primary}, rules))
			checkWait(t, r, replica, "app:k")
			expect(t, "keys that are left", dial(t, primary.Addr()).do("DBSIZE"), ":0\r\n")
		})
	}
}

func TestWaitCountsRightOnEachNodeOfACluster(t *testing.T) {
	tier.Long(t)
	tier.Needs(t, tier.Newer)
	c := startNodes(t, 3, 0)
	replica := startNode(t)
	mustDo(t, c.nodes[0], "CONFIG", "SET", "repl-diskless-sync-delay", "0")
	c.manage(t, "--cluster", "add-node", replica.Addr(), c.nodes[0].Addr(), "--cluster-slave", "--cluster-master-id", c.id(t, 0))
	const key = "b" // on the first node
	for _, rules := range []string{"~* &* +@all", "~b +@all"} {
		checkWait(t, start(t, servers(c.nodes...), inCluster, loops(1), restrictedAccount(t, append(c.nodes, replica), rules)), replica, key)
	}
	w := dial(t, start(t, servers(c.nodes...), inCluster).Addr())
	expect(t, "MSET", w.do("MSET", key, "v", "a", "v"), "+OK\r\n")
	expect(t, "WAIT after a write on a node without a replica", w.do("WAIT", "1", "20"), ":0\r\n")
}

func TestWaitCountsNoReplicaForWritesThatARestartHasLost(t *testing.T) {
	tier.Needs(t, tier.Newer)
	primary, _ := startWithReplica(t, "save", "")
	r := start(t, servers(primary), loops(1))
	w, other := dial(t, r.Addr()), dial(t, r.Addr())
	expect(t, "SET", w.do("SET", "k", "v"), "+OK\r\n")
	primary.Kill()
	succeed(t, primary.Restart())
	eventually(t, "the server is back", func() bool { return other.do("GET", "k") == "$-1\r\n" })
	expect(t, "SET", w.do("SET", "later", "v"), "+OK\r\n")
	expect(t, "WAIT of a client without writes", other.do("WAIT", "1", "0"), ":1\r\n")
	expect(t, "WAIT within MULTI", inMulti(w, "WAIT", "1", "0"), ":0\r\n")
	for range 2 {
		expect(t, "WAIT", w.do("WAIT", "1", "0"), ":0\r\n")
	}
	expect(t, "SET", w.do("SET", "k", "v"), "+OK\r\n")
	expect(t, "WAIT after the client has repeated its write", w.do("WAIT", "1", "0"), ":1\r\n")
}

// Redis 7.0 has no WAITAOF, so there the test compares the errors.
func TestWaitCountsNoFsyncThatHasNotHappened(t *testing.T) {
	tier.Needs(t, tier.Newer)
	server := redistest.Start(t, "appendonly", "yes", "appendfsync", "always", "save", "")
	w, direct := dial(t, start(t, servers(server), loops(1)).Addr()), dial(t, server.Addr())
	same := func(what string, request ...string) {
		t.Helper()
		for _, client := range []*wire{direct, w} {
			expect(t, "SET", client.do("SET", "k", what), "+OK\r\n")
		}
		expect(t, what, w.do(request...), direct.do(request...))
	}
	same("with fsync", "WAITAOF", "1", "0", "0")
	mustDo(t, server, "CONFIG", "SET", "appendfsync", "no")
	same("without fsync", "WAITAOF", "1", "0", "20")
	same("without fsync, and without waiting", "WAITAOF", "0", "0", "0")
	w.do("RPUSH", "list", "v")
	if got := inMulti(w, "WAITAOF", "0", "0", "0"); strings.Contains(got, ":1") {
		t.Errorf("within MULTI: %q", got)
	}

	w = dial(t, start(t, servers(server), restrictedAccount(t, []*redistest.Server{server}, "~k &* +@all")).Addr())
	expect(t, "SET", w.do("SET", "k", "v"), "+OK\r\n")
	if got := w.do("WAITAOF", "1", "0", "20"); !strings.HasPrefix(got, "-ERR") {
		t.Errorf("an account that cannot write a mark: %q", got)
	}
	mustDo(t, server, "CONFIG", "SET", "repl-diskless-sync-delay", "0")
	setReplicaOf(t, redistest.Start(t), server)
	expect(t, "WAIT", direct.do("WAIT", "1", "0"), ":1\r\n")
	same("that account with a replica, without fsync", "WAITAOF", "1", "0", "20")
	mustDo(t, server, "CONFIG", "SET", "appendfsync", "always")
	same("that account with a replica, with fsync", "WAITAOF", "1", "0", "0")
}
