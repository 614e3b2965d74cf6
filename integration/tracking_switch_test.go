package integration

import (
	"fmt"
	"strings"
	"testing"

	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// switchAndRead makes a tracking client read a key after each change of its database or protocol. Only these keys are invalidated.
func switchAndRead(t *testing.T, addr, protocol, changes string, options ...string) {
	t.Helper()
	source, target := redirected(t, addr, protocol, options...)
	defer source.Close()
	writer := dial(t, addr)
	keys := []string{"first"}
	source.do("GET", "first")
	for i, change := range strings.Split(changes, ", ") {
		key := fmt.Sprint("k", i)
		keys = append(keys, key)
		source.send(array(strings.Fields(change)...) + array("GET", key))
		null := source.replies(2)[1]
		expect(t, "the protocol after "+change, null, source.do("CLIENT", "GETNAME"))
	}
	for _, key := range keys {
		writer.do("SET", key, "1", "PX", "600000")
		expect(t, changes+": the message", target.next(), invalidation+array(key))
	}
	source.do("CLIENT", "TRACKING", "OFF")
	writer.do("FLUSHALL")
}

func TestTrackedKeysOutliveSELECTAndHELLOAsOnRedis(t *testing.T) {
	t.Parallel()
	redis := startRedis(t, 3)
	for _, addr := range []string{redis[2].Addr(), start(t, servers(redis[:2]...), loops(2)).Addr()} {
		switchAndRead(t, addr, "2", "SELECT 1, HELLO 3, SELECT 0, HELLO 2, HELLO 2")
		switchAndRead(t, addr, "3", "SELECT 2, HELLO 2, SELECT 0, HELLO 3, HELLO 2")
		switchAndRead(t, addr, "2", "HELLO 3, SELECT 1, HELLO 2", "BCAST", "PREFIX", "k", "PREFIX", "f")
	}
}

func TestSELECTKeepsTheCacheAndTheWatchOfATrackingClient(t *testing.T) {
	tier.Needs(t, tier.Race)
	t.Parallel()
	server := redistest.Start(t)
	w := dial(t, start(t, servers(server)).Addr())
	w.do("HELLO", "3")
	for _, step := range [][2]string{
		{"CLIENT TRACKING ON", "+OK"}, {"GET cached", "_"}, {"WATCH w", "+OK"}, {"SELECT 1", "+OK"},
		{"MULTI", "+OK"}, {"SET k v", "+QUEUED"}, {"EXEC", "*1\r\n+OK"},
	} {
		expect(t, step[0], w.do(strings.Fields(step[0])...), step[1]+"\r\n")
	}
	direct := dial(t, server.Addr())
	direct.do("SET", "cached", "1")
	expect(t, "the push", w.next(), ">2\r\n$10\r\ninvalidate\r\n"+array("cached"))
	direct.do("SELECT", "1")
	expect(t, "the key in database 1", direct.do("GET", "k"), "$1\r\nv\r\n")
}

func TestTrackingClientWritesNothingOnAServerThatRefusesItsDatabase(t *testing.T) {
	tier.Needs(t, tier.Race)
	t.Parallel()
	server := redistest.Start(t)
	source, target := redirected(t, start(t, servers(server)).Addr(), "2")
	execute(t, server, "ACL", "SETUSER", "default", "-select")
	source.send(array("SELECT", "1") + array("SET", "k", "v"))
	if reply := source.replies(2)[1]; reply[0] != '-' {
		t.Errorf("SET: %q", reply)
	}
	expect(t, "the message", target.next(), dropAll)
	expectNoKeys(t, server)
}
