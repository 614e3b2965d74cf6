package integration

import (
	"bytes"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"ringmain/internal/peers"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
	"ringmain/resp"
)

// acceptsLoss is the section moves of a pool that accepts incomplete keys.
const acceptsLoss = "moves: {accept_loss: true, " + patientPause + "}"

// startRelease starts a server of the table in TESTING.md.
func startRelease(t *testing.T, name string) *redistest.Server {
	t.Helper()
	tier.All(t, "needs newer servers")
	program, err := redistest.Redis()
	succeed(t, err)
	program.Path = redistest.Fetched(name + "/server")
	return redistest.StartProgram(t, program)
}

// replacing returns a relay that replaces a text in all messages of one direction.
func replacing(t *testing.T, s addresser, d redistest.Direction, old, with string) *redistest.Relay {
	relay := redistest.StartRelay(t, s.Addr())
	relay.Filter(d, func(*redistest.Link) redistest.Filter {
		return func(message []byte) []byte { return bytes.ReplaceAll(message, []byte(old), []byte(with)) }
	})
	return relay
}

// sendAll sends n commands that must succeed.
func sendAll(t *testing.T, addr string, n int, command func(i int) string) {
	t.Helper()
	const batch = 1000
	w := dial(t, addr)
	defer w.Close()
	for from := 0; from < n; from += batch {
		var requests []byte
		for i := from; i < min(n, from+batch); i++ {
			requests = resp.AppendCommand(requests, strings.Fields(command(i))...)
		}
		w.send(string(requests))
		for i, reply := range w.replies(min(n-from, batch)) {
			if reply[0] == '-' {
				t.Fatalf("%.80s: %s", command(from+i), reply)
			}
		}
	}
}

// storeLargeStream writes a stream that is too large for one piece, with the ids 1-0 and so on.
func storeLargeStream(t *testing.T, addr, key string) {
	t.Helper()
	sendAll(t, addr, 300, func(i int) string { return fmt.Sprint("XADD ", key, " ", i+1, " field ", repeat(1000, "x")) })
}

func TestLargeStreamsKeepProducersSettingsAndReleasedEntries(t *testing.T) {
	t.Parallel()
	from, to, older := startRelease(t, "redis-8.8"), startRelease(t, "redis-8.8"), startRelease(t, "redis-8")
	p := startSole(t, durablePool, nodesAt(from))
	for _, key := range []string{"produced", "configured", "released"} {
		storeLargeStream(t, p.Addr(), key)
	}
	w := dial(t, p.Addr())
	produce := func() string { return w.do("XADD", "produced", "IDMP", "shop", "order-17", "*", "pay", "100") }
	w.do("XCFGSET", "produced", "IDMP-DURATION", "3600")
	w.do("XCFGSET", "configured", "IDMP-DURATION", "1234", "IDMP-MAXSIZE", "567")
	w.do("XGROUP", "CREATE", "released", "group", "0")
	w.do("XREADGROUP", "GROUP", "group", "reader", "COUNT", "2", "STREAMS", "released", ">")
	id := produce()
	p.beginMove(nodesAt(to))
	expect(t, "XNACK", w.do("XNACK", "released", "group", "FAIL", "IDS", "1", "1-0"), ":1\r\n")
	p.finishMove()
	expect(t, "a repeated message", produce(), id)
	if about := w.do("XINFO", "STREAM", "configured"); !strings.Contains(about, ":1234\r\n") || !strings.Contains(about, ":567\r\n") {
		t.Errorf("the settings are lost: %.400q", about)
	}
	if about := w.do("XINFO", "STREAM", "released", "FULL", "COUNT", "1"); !strings.Contains(about, "nacked-count\r\n:1\r\n") {
		t.Errorf("the released entry has an owner: %q", about)
	}

	w.do("DEL", "released")
	p.write(nodesAt(older))
	p.refuses(`the key "produced" on node "a" would lose its idempotent producers`, "reload")
	expect(t, "a repeated message", produce(), id)
	if out := p.change(nodesAt(older), acceptsLoss); !strings.Contains(out, "some keys are incomplete") {
		t.Errorf("the reload prints:\n%s", out)
	}
	expect(t, "XLEN", w.do("XLEN", "produced"), ":301\r\n")
}

func TestTimeSeriesWithRulesMoveOnlyIfTheLossIsAccepted(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := startRedis(t, 2)
	// The relays show each hash as a time series whose fields are its properties.
	module := replacing(t, replacing(t, s[0], redistest.ToClient, "+hash\r\n", "+TSDB-TYPE\r\n"), redistest.ToServer, "TS.INFO", "HGETALL")
	p := startSole(t, durablePool, []string{nodeAt("a", module, 1)})
	execute(t, p.Server, "HSET", "alone", "totalSamples", 1)
	execute(t, p.Server, "HSET", "hourly", "sourceKey", "raw")
	p.write(nodesAt(s[1]))
	p.refuses(`the key "hourly" on node "a" would lose its compaction rules: to accept this for all keys, set moves.accept_loss`, "reload")
	expectNoKeys(t, s[1])
	p.change(nodesAt(s[1]), acceptsLoss)
	expect(t, "EXISTS", dial(t, s[1].Addr()).do("EXISTS", "alone", "hourly"), ":2\r\n")
}

func TestFunctionsMoveIfINFODoesNotCountThem(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := startRedis(t, 2)
	giver := replacing(t, s[0], redistest.ToClient, "number_of_libraries", "another_field_there")
	p := startSole(t, durablePool, []string{nodeAt("a", giver, 1)})
	execute(t, p.Server, "SET", "key", "value")
	execute(t, p.Server, "FUNCTION", "LOAD", readingLibrary)
	p.change(nodesAt(s[1]))
	expect(t, "FCALL", dial(t, p.Addr()).do("FCALL", "read", "1", "key"), "$5\r\nvalue\r\n")
}

func TestKeysKeepTheCountsByWhichServersEvict(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	for policy, count := range map[string]string{"allkeys-lfu": "FREQ", "volatile-lru": "IDLETIME"} {
		s := startRedis(t, 2, "maxmemory-policy", policy, "lfu-decay-time", "0")
		p := startSole(t, durablePool, nodesAt(s[0]))
		execute(t, p.Server, "SET", "model", "value")
		execute(t, p.Server, "RESTORE", "key", 0, execute(t, p.Server, "DUMP", "model"), count, 200)
		p.change(nodesAt(s[1]))
		if got := execute(t, s[1], "OBJECT", count, "key").(int64); got < 200 {
			t.Errorf("with %s, %s is %d, want 200", policy, count, got)
		}
	}
}

func TestSWAPDBInAScriptBringsNoOldValuesToTheNewServer(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := startRedis(t, 2)
	p := startSole(t, durablePool, nodesAt(s[0]))
	storePlain(t, p.Addr())
	p.beginMove(nodesAt(s[1]))
	execute(t, p.Server, "EVAL", "return redis.call('SWAPDB', 0, 1)", 1, "key")
	_, _ = p.runWithin(6*testTimeout, "move", "main", "--rate", "0", "--wait") // it can end at strays, because the record was swapped, too
	if n := countPlain(t, p.Addr()); n > 0 {
		t.Errorf("database 0 has %d keys again", n)
	}
}

// A real timeout would also close the connection in a stall of the machine.
func TestCopierKeepsIdleConnectionsFromTimingOut(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := startRedis(t, 2)
	relay := redistest.StartRelay(t, s[1].Addr())
	var pings atomic.Int32
	relay.Filter(redistest.ToServer, func(*redistest.Link) redistest.Filter {
		copies := false
		return func(request []byte) []byte {
			copies = copies || bytes.Contains(request, []byte(peers.CopierSuffix+"\r\n"))
			if copies && string(request) == "*1\r\n$4\r\nPING\r\n" {
				pings.Add(1)
			}
			return request
		}
	})
	p := startSole(t, durablePool, nodesAt(s[0]))
	storePlain(t, p.Addr())
	p.beginMove([]string{nodeAt("a", relay, 1)}) // the copier sleeps for half a second after each step
	eventually(t, "the copier sends PING while it has nothing to write", func() bool { return pings.Load() >= 2 })
	p.finishMove()
}
