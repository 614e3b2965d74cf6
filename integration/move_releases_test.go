//go:build linux

package integration

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// oddElement has the length that Redis 8.8.0 and Valkey 9.1.0 pack differently from other releases. Each of these keys has one between others.
var oddElement = repeat(16378, "x")

func storePackedKeys(t *testing.T, s *redistest.Server) {
	t.Helper()
	execute(t, s, "RPUSH", "list", "first", oddElement, "last")
	execute(t, s, "XADD", "stream", "1-0", "a", oddElement, "b", "last")
	execute(t, s, "SET", "string", oddElement)
}

func expectPackedKeys(t *testing.T, s *redistest.Server) {
	t.Helper()
	expectFrom(t, s, "[first "+oddElement+" last]", "LRANGE", "list", 0, -1)
	expectFrom(t, s, "[[1-0 [a "+oddElement+" b last]]]", "XRANGE", "stream", "-", "+")
	expectFrom(t, s, oddElement, "GET", "string")
}

func TestValuesStayTheSameBetweenReleasesThatPackThemDifferently(t *testing.T) {
	t.Parallel()
	for _, c := range [][2]string{{"redis-8", "redis-8.8"}, {"valkey-9.0", "valkey-9"}, {"valkey-9", "valkey-9.0"}} {
		t.Run(c[0]+" to "+c[1], func(t *testing.T) {
			from, moved, restored := startRelease(t, c[0]), startRelease(t, c[1]), startRelease(t, c[1])
			p := startSole(t, durablePool, nodesAt(from))
			storePackedKeys(t, p.Server)
			restore := []string{"restore", saveAs(t, "dump.rdb", dumpOf(t, from)), "--yes", "--server"}
			p.change(nodesAt(moved))
			expectPackedKeys(t, p.Server)

			p = startSole(t, durablePool, nodesAt(restored))
			p.begin(append(restore, redistest.Fetched(c[1]+"/server"))...).ends(1, "name the server that has written it with --server")
			p.begin(append(restore, redistest.Fetched(c[0]+"/server"))...).ends(0, "Restored 3")
			expectPackedKeys(t, p.Server)
		})
	}
}

func TestReplicaThatWouldMisreadItsPrimaryIsRefusedUntilItHasAnotherRelease(t *testing.T) {
	t.Parallel()
	primary, replica := startRelease(t, "redis-8"), startRelease(t, "redis-8.8")
	execute(t, primary, "CONFIG", "SET", "repl-diskless-sync-delay", 0)
	p := startSole(t, durablePool, nodeWith(primary))
	storePackedKeys(t, p.Server)
	const refusal = "runs redis 8.8.0, which misreads some values from redis 8.0"
	p.write(nodeWith(primary, replica))
	p.refuses(refusal, "check", "--servers")
	p.refuses(refusal, "reload")
	succeed(t, p.Restart())
	p.awaitOut(replica, refusal)
	expectPackedKeys(t, p.Server)
	expectNoKeys(t, replica)

	reinstall(t, replica, redistest.Fetched("redis-8/server"))
	succeed(t, replica.Restart())
	p.switchTo("a", replica)
	expectPackedKeys(t, p.Server)

	execute(t, p.Server, "FLUSHALL")
	odd := startRelease(t, "redis-8.8")
	p.accepting(nodeWith(primary, replica, odd), config.MixedReleases)
	p.awaitCopies(2)
	p.advises("weaker_server", refusal)

	p.accepting(nodeWith(primary, replica, odd)) // as in the middle of an upgrade from such a release
	p.switchTo("a", primary)
	p.awaitCopies(2)
}

func TestKeysOfAnUnknownReleaseGoByDumpOrNeedAcceptLoss(t *testing.T) {
	t.Parallel()
	from, equal, older := startRelease(t, "redis-8.8"), startRelease(t, "redis-8.8"), startRelease(t, "redis-8")
	asUnknown := func(s *redistest.Server) []string {
		return []string{nodeAt("a", replacing(t, s, redistest.ToClient, "redis_version:8.8.0", "redis_version:9.9.0"), 1)}
	}
	p := startSole(t, durablePool, asUnknown(from))
	sendAll(t, p.Addr(), 300, func(i int) string { return fmt.Sprint("RPUSH large ", i, repeat(1000, "x")) })
	p.change(asUnknown(equal))
	if n := calls(t, equal, "rpush"); n > 0 {
		t.Errorf("the key has gone by type, with %d commands", n)
	}
	p.write(nodesAt(older))
	p.refuses("moves.accept_loss: true", "reload")
	p.change(nodesAt(older), acceptsLoss)
	expectFrom(t, p.Server, 300, "LLEN", "large")
}

// No server of the tests has SPTTL and SPEXPIREAT, so relays turn them into other commands with as many arguments.
func TestMembersOfALargeSetKeepTheirTTLs(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	const members, hour = 4000, 3600_000
	bulks := func(words ...string) string { _, text, _ := strings.Cut(array(words...), "\r\n"); return text }
	oddOnesExpire := fmt.Sprintf("local t = {} for i = 2, #ARGV do t[i-1] = ARGV[i]:sub(-1) %% 2 == 1 and %d or -1 end return t", hour)
	s := startRedis(t, 2)
	giver := replacing(t, s[0], redistest.ToServer, bulks("SPTTL", "set", "MEMBERS"), bulks("EVAL", oddOnesExpire, "0"))
	taker := replacing(t, s[1], redistest.ToServer, bulks("SPEXPIREAT", "set"), bulks("RPUSH", "deadlines"))
	p := startSole(t, durablePool, []string{nodeAt("a", giver, 1)})
	sendAll(t, p.Addr(), members, func(i int) string { return fmt.Sprint("SADD set ", repeat(40, "m"), i) })
	began := time.Now().UnixMilli()
	p.change([]string{nodeAt("a", taker, 1)})

	expectFrom(t, p.Server, members, "SCARD", "set")
	sent, expiring := execute(t, s[1], "LRANGE", "deadlines", 0, -1).([]any), map[string]bool{}
	for ; len(sent) >= 4; sent = sent[4:] {
		deadline, _ := strconv.ParseInt(sent[0].(string), 10, 64)
		member := sent[3].(string)
		if expiring[member] = true; member[len(member)-1]%2 == 0 || deadline < began+hour-60_000 || deadline > time.Now().UnixMilli()+hour {
			t.Fatalf("the taker has got %q", sent[:4])
		}
	}
	if len(expiring) != members/2 {
		t.Errorf("%d members expire, want %d", len(expiring), members/2)
	}
}
