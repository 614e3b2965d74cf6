//go:build linux

package integration

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"ringmain/internal/config"
	"ringmain/internal/state"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

const twoDatabases = "databases: [0, 1]\n"

// answersWith sends a command, whose words are separated by spaces, and expects a text in the reply.
func answersWith(t *testing.T, w *wire, command, text string) {
	t.Helper()
	if got := w.do(strings.Fields(command)...); !strings.Contains(got, text) {
		t.Fatalf("%s: got %q, want %q in it", command, clip(got), text)
	}
}

// databaseCache is a cache of three servers, whose drains reroute the keys.
type databaseCache struct {
	*deployed
	list []*redistest.Server
	key  string // a hash tag that belongs to the first server
}

func deployCache(t *testing.T, program string, topology option, list []*redistest.Server) *deployed {
	return deployWith(t, program, topology, nodesAt(list...), "on_node_down: reroute", "moves: {keys: forget}", "split_transactions: true")
}

// startDatabaseCache starts an empty cache that only reroutes database 0.
func startDatabaseCache(t *testing.T, topology option) *databaseCache {
	c := &databaseCache{list: startRedis(t, 3)}
	c.deployed = deployCache(t, currentProgram(t), topology, c.list)
	c.serves()
	c.key = fmt.Sprint("{", execute(t, c.list[0], "RANDOMKEY"), "}")
	execute(t, c.Server, "FLUSHALL")
	return c
}

// setDatabases writes twoDatabases or "" into the file.
func (c *databaseCache) setDatabases(line string) {
	c.head = line + strings.TrimPrefix(c.head, twoDatabases)
	c.edit(nodesAt(c.list...))
}

// addDatabase reloads the proxy with twoDatabases, and waits for the effect.
func (c *databaseCache) addDatabase() {
	c.t.Helper()
	c.setDatabases(twoDatabases)
	c.must("reload")
	c.await("database 14 is a refuge", func() bool {
		w := dial(c.t, c.Addr())
		defer w.Close()
		return strings.Contains(w.do("SELECT", "14"), "out of range") && c.http.poolState(c.t).Outlook == ""
	})
}

// setOut drains or undrains the key's server, and waits until the key is served again.
func (c *databaseCache) setOut(command string) {
	c.t.Helper()
	c.must(command, "a")
	w := dial(c.t, c.Addr())
	defer w.Close()
	c.await("the key is served", func() bool {
		return (stateOf(c.Addr(), "a") == "up") == (command == "undrain") && w.do("EXISTS", c.key)[0] == ':'
	})
}

// withEachDatabaseCache runs a test with a sole proxy, and with a member.
func withEachDatabaseCache(t *testing.T, test func(*testing.T, *databaseCache)) {
	tier.Long(t)
	tier.Needs(t, tier.Quiet)
	t.Parallel()
	t.Run("sole", func(t *testing.T) { test(t, startDatabaseCache(t, soleProxy)) })
	t.Run("fleet", func(t *testing.T) { test(t, startDatabaseCache(t, inFleet(redistest.StartEtcd(t)))) })
}

func TestDatabasesStayApartWhileTheirKeysAreRerouted(t *testing.T) {
	withEachDatabaseCache(t, func(t *testing.T, c *databaseCache) {
		c.addDatabase()
		if c.http.poolState(t).Fleet != nil {
			awaitRosters(t, c.list...)
		}
		zero, one, key := dial(t, c.Addr()), dialDatabase(t, c.Addr(), 1), c.key
		for _, command := range []string{"SELECT 14", "MOVE k 14", "COPY {k}a {k}b DB 14"} {
			answersWith(t, zero, command, "out of range")
		}
		answersWith(t, zero, "MSET "+key+"a old0 "+key+"b old0", "+OK")
		answersWith(t, one, "MSET "+key+"a old1 "+key+"b old1 "+key+"s old1", "+OK")

		c.setOut("drain")
		answersWith(t, dialDatabase(t, c.Addr(), 2), "GET "+key, "-CLUSTERDOWN")
		answersWith(t, zero, "SET "+key+"a new0", "+OK")
		answersWith(t, one, "MSET "+key+"b new1", "+OK")
		answersWith(t, one, "EVAL return(redis.call('set',KEYS[1],'new1')) 1 "+key+"s", "+OK")
		answersWith(t, zero, "DBSIZE", ":1\r\n")
		answersWith(t, one, "DBSIZE", ":2\r\n")
		answersWith(t, one, "RANDOMKEY", key)
		answersWith(t, one, "INFO keyspace", "db0:keys=1,")
		answersWith(t, one, "INFO keyspace", "db1:keys=2,")
		expectNoWayOutOfTheRefuge(t, one, key+"b")
		expectOwnConnectionsInTheRefuge(t, c, one)

		c.setOut("undrain")
		answersWith(t, zero, "MGET "+key+"a "+key+"b", "new0\r\n$4\r\nold0")
		answersWith(t, one, "MGET "+key+"a "+key+"b "+key+"s", "old1\r\n$5\r\nnewer\r\n$4\r\nnew1")

		c.setOut("drain")
		answersWith(t, one, "DBSIZE", ":0\r\n")
		answersWith(t, zero, "SET "+key+"a new0", "+OK")
		answersWith(t, one, "MSET "+key+"b new1", "+OK")
		answersWith(t, one, "MGET "+key+"a "+key+"b", "$-1\r\n$4\r\nnew1")
		answersWith(t, one, "KEYS *", array(key+"b"))
		expectEqual(t, "the keys that SCAN finds", countScanned(one), 1)
		for _, flusher := range [][2]*wire{{one, zero}, {zero, one}} {
			answersWith(t, zero, "SET "+key+" v", "+OK")
			answersWith(t, one, "SET "+key+" v", "+OK")
			answersWith(t, flusher[0], "FLUSHDB", "+OK")
			answersWith(t, flusher[0], "EXISTS "+key, ":0")
			answersWith(t, flusher[1], "EXISTS "+key, ":1")
		}
		answersWith(t, zero, "FLUSHALL", "+OK")
		answersWith(t, one, "EXISTS "+key, ":0")
		c.setOut("undrain")
		answersWith(t, one, "EXISTS "+key+"a", ":0")
	})
}

// countScanned returns the number of keys in a whole SCAN.
func countScanned(w *wire) (n int) {
	for cursor := "0"; ; {
		lines := strings.Fields(w.do("SCAN", cursor))
		n += len(lines[4:]) / 2
		if cursor = lines[2]; cursor == "0" {
			return n
		}
	}
}

// expectNoWayOutOfTheRefuge checks that no command takes a rerouted key to a database of the wrong server.
func expectNoWayOutOfTheRefuge(t *testing.T, w *wire, key string) {
	t.Helper()
	answersWith(t, w, "MOVE "+key+" 0", "is not supported while")
	for _, call := range []string{"'select',0", "'move',KEYS[1],0", "'copy',KEYS[1],KEYS[1],'DB',0"} {
		script := "EVAL redis.call(" + call + ") 1 " + key
		answersWith(t, w, script, "-CLUSTERDOWN a script")
		for _, others := range []int{0, 20} { // with these, the transaction is split
			answersWith(t, w, "MULTI", "+OK")
			answersWith(t, w, script, "+QUEUED")
			for i := range others {
				answersWith(t, w, fmt.Sprint("GET other", i), "+QUEUED")
			}
			answersWith(t, w, "EXEC", "-CLUSTERDOWN a script")
		}
	}
}

// expectOwnConnectionsInTheRefuge checks clients that block, watch or track in database 1. one is another client there.
func expectOwnConnectionsInTheRefuge(t *testing.T, c *databaseCache, one *wire) {
	t.Helper()
	w, key := dialDatabase(t, c.Addr(), 1), c.key
	w.command("BLPOP", key+"list", "0")
	answersWith(t, one, "RPUSH "+key+"list job", ":1")
	expect(t, "BLPOP", w.next(), array(key+"list", "job"))

	answersWith(t, w, "WATCH "+key+"b", "+OK")
	answersWith(t, one, "SET "+key+"b new1", "+OK")
	answersWith(t, w, "MULTI", "+OK")
	answersWith(t, w, "DEL "+key+"b", "+QUEUED")
	answersWith(t, w, "EXEC", "*-1")

	w = dial(t, c.Addr())
	answersWith(t, w, "HELLO 3", "proto")
	answersWith(t, w, "CLIENT TRACKING ON", "+OK")
	answersWith(t, w, "GET "+key+"a", "new0")
	answersWith(t, w, "SELECT 1", "+OK")
	answersWith(t, w, "GET "+key+"b", "new1")
	answersWith(t, one, "SET "+key+"b newer", "+OK")
	expect(t, "the push", w.next(), ">2\r\n$10\r\ninvalidate\r\n"+array(key+"b"))
}

func TestSidecarLearnsTheDatabasesFromThePlan(t *testing.T) {
	tier.Long(t)
	tier.Needs(t, tier.Quiet)
	t.Parallel()
	c := startDatabaseCache(t, inFleet(redistest.StartEtcd(t)))
	sidecar := startEnvSidecar(t, urlsOf(c.list...))
	c.setDatabases(twoDatabases)
	c.must("reload")
	c.await("the markers have the databases", func() bool {
		return !slices.ContainsFunc(c.list, func(s *redistest.Server) bool {
			w := dialDatabase(t, s.Addr(), config.DefaultPool().RefugeDatabase)
			defer w.Close()
			marker, _ := state.ParseMarker(strings.Split(w.do("GET", state.MarkerKey), "\r\n")[1])
			return marker.Databases == 0
		}) && c.http.poolState(t).Outlook == ""
	})
	c.list[0].Kill()
	w := dialDatabase(t, sidecar.Addr(), 1)
	c.await("the sidecar reroutes database 1", func() bool { return w.do("SET", c.key, "new") == "+OK\r\n" })
	w = dialDatabase(t, c.Addr(), 1)
	c.await("the member finds the key", func() bool { return w.do("GET", c.key) == "$3\r\nnew\r\n" })
}

func TestScriptThatARestartedProxyLacksStaysOutOfTheRefuge(t *testing.T) {
	t.Parallel()
	c := startDatabaseCache(t, soleProxy)
	c.addDatabase()
	const script = "redis.call('select',0)"
	execute(t, c.Server, "SCRIPT", "LOAD", script)
	c.restart()
	c.serves()
	w, call := dialDatabase(t, c.Addr(), 1), "EVALSHA "+shaOf(script)+" 1 "+c.key
	answersWith(t, w, call, "$-1")
	c.must("drain", "a")
	answersWith(t, w, call, "-CLUSTERDOWN a script")
}
