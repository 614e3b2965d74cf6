package integration

import (
	"fmt"
	"strings"
	"testing"

	"ringmain/internal/testkit/tier"
)

func TestWaitCountsTheReplicasOfTheServersWrittenTo(t *testing.T) {
	tier.Needs(t, tier.Newer)
	list := startRedis(t, 3) // the first one has a replica
	mustDo(t, list[0], "CONFIG", "SET", "repl-diskless-sync-delay", "0")
	setReplicaOf(t, startRedis(t, 1)[0], list[0])
	r := startWithSessions(t, list, 1)
	key := "k0"
	for i := 1; !setOn(t, r, list[0].Addr(), key); i++ {
		key = fmt.Sprint("k", i)
	}

	w := dial(t, r.Addr())
	expect(t, "SET", w.do("SET", key, "v"), "+OK\r\n")
	expect(t, "after a write on the server with a replica", w.do("WAIT", "1", "20000"), ":1\r\n")
	eventually(t, "within MULTI, where WAIT does not wait, the replica is counted once it has acknowledged the write", func() bool {
		w.send(array("MULTI") + array("WAIT", "1", "0") + array("EXEC"))
		return strings.Join(w.replies(3), "") == "+OK\r\n+QUEUED\r\n*1\r\n:1\r\n"
	})
	expect(t, "SET", w.do("SET", "session:1", "v"), "+OK\r\n")
	expect(t, "after a write in another pool, without a replica", w.do("WAIT", "1", "50"), ":0\r\n")
	w.send(array("MULTI") + array("GET", key) + array("WAIT", "1", "0") + array("EXEC"))
	expect(t, "within MULTI on the other server", strings.Join(w.replies(4), ""), "+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n$1\r\nv\r\n:0\r\n")
	expect(t, "of a client that has written nothing", dial(t, r.Addr()).do("WAIT", "1", "50"), ":0\r\n")
}

func TestWaitAfterWatchDoesNotCountAReplicaThatLagsBehind(t *testing.T) {
	primary, replica := startRedis(t, 1)[0], startRedis(t, 1)[0]
	mustDo(t, primary, "CONFIG", "SET", "repl-diskless-sync-delay", "0")
	setReplicaOf(t, replica, primary)
	w := dial(t, start(t, servers(primary), loops(1)).Addr())
	expect(t, "SET", w.do("SET", "k", "v"), "+OK\r\n")
	expect(t, "WAIT", w.do("WAIT", "1", "20000"), ":1\r\n")
	if err := replica.Stop(); err != nil {
		t.Fatal(err)
	}
	expect(t, "SET", w.do("SET", "k", "later"), "+OK\r\n")
	expect(t, "WATCH", w.do("WATCH", "k"), "+OK\r\n")
	w.send(array("MULTI") + array("GET", "k") + array("WAIT", "1", "0") + array("EXEC"))
	expect(t, "EXEC", strings.Join(w.replies(4), ""), "+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n$5\r\nlater\r\n:0\r\n")
	if err := replica.Continue(); err != nil {
		t.Fatal(err)
	}
}

// setOn sets a key through Ringmain, and reports whether the server at addr has it.
func setOn(t *testing.T, r *ringmain, addr, key string) bool {
	t.Helper()
	expect(t, "SET", dial(t, r.Addr()).do("SET", key, "v"), "+OK\r\n")
	return dial(t, addr).do("EXISTS", key) == ":1\r\n"
}
