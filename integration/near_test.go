package integration

import (
	"fmt"
	"regexp"
	"strconv"
	"testing"

	"ringmain/internal/config"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// nearCache turns on the near cache for keys that begin with near:.
func nearCache(c *config.Config) { mainPool(c).NearCache.Keys = []string{"near:*"} }

var getCalls = regexp.MustCompile(`cmdstat_get:calls=(\d+)`)

// gets returns how many GETs a server has executed.
func gets(t testing.TB, server *redistest.Server) int {
	t.Helper()
	text := dial(t, server.Addr()).do("INFO", "commandstats")
	found := getCalls.FindStringSubmatch(text)
	if found == nil {
		return 0
	}
	n, err := strconv.Atoi(found[1])
	if err != nil {
		t.Fatal(err)
	}
	return n
}

// caches waits until reads of a key are answered from the near cache.
func caches(t testing.TB, server *redistest.Server, client *wire, key string) {
	t.Helper()
	eventually(t, key+" is cached", func() bool {
		client.do("GET", key)
		before := gets(t, server)
		for range 10 {
			client.do("GET", key)
		}
		return gets(t, server) == before
	})
}

func TestNearCacheFollowsAllChangesOfAKey(t *testing.T) {
	tier.Needs(t, tier.Race)
	server := startRedis(t, 1)[0]
	proxy := start(t, servers(server), loops(2), nearCache)
	direct, a, b := dial(t, server.Addr()), dial(t, proxy.Addr()), dial(t, proxy.Addr())
	b.do("HELLO", "3")
	for _, change := range [][]string{
		{"SET", "near:k", "1"}, {"APPEND", "near:k", "2"}, {"DEL", "near:k"}, {"MSET", "near:k", "3", "x", "y"}, {"RENAME", "near:k", "near:other"},
		{"RENAME", "near:other", "near:k"}, {"EVAL", "return redis.call('set', KEYS[1], 'script')", "1", "near:k"}, {"FLUSHALL"}, {"SET", "near:k", "4"},
		{"PEXPIRE", "near:k", "1"}, {"RPUSH", "near:k", "list"}, {"DEL", "near:k"},
	} {
		caches(t, server, a, "near:k")
		a.do(change...)
		want := direct.do("GET", "near:k")
		if change[0] == "PEXPIRE" {
			eventually(t, "the key has expired", func() bool { return direct.do("GET", "near:k") == "$-1\r\n" })
			want = "$-1\r\n"
		}
		expect(t, fmt.Sprintf("the value after %q", change), a.do("GET", "near:k"), want)
		if want == "$-1\r\n" {
			want = "_\r\n"
		}
		expect(t, fmt.Sprintf("another client's value after %q", change), b.do("GET", "near:k"), want)
		if change[0] == "RPUSH" {
			a.do("DEL", "near:k") // errors are not cached
		}
	}
	for _, change := range [][]string{{"SET", "near:k", "5"}, {"SET", "near:k", "6"}, {"DEL", "near:k"}, {"SET", "near:k", "7"}, {"FLUSHALL"}, {"SET", "near:k", "8"}} {
		caches(t, server, a, "near:k")
		direct.do(change...)
		want := direct.do("GET", "near:k")
		eventually(t, fmt.Sprintf("clients see %q, which was sent to the server", change), func() bool { return a.do("GET", "near:k") == want })
	}
}

func TestNearCacheIsEmptyAfterTheTrackingConnectionIsLost(t *testing.T) {
	tier.Needs(t, tier.Race)
	server := startRedis(t, 1)[0]
	proxy := start(t, servers(server), nearCache)
	direct, client := dial(t, server.Addr()), dial(t, proxy.Addr())
	client.do("SET", "near:k", "1")
	for range 3 {
		caches(t, server, client, "near:k")
		before := gets(t, server)
		direct.do("CLIENT", "KILL", "TYPE", "normal", "SKIPME", "yes")
		eventually(t, "the value is read again", func() bool {
			client.do("GET", "near:k")
			return gets(t, server) > before
		})
	}
}

func TestTransactionsAndTrackingClientsBypassTheNearCache(t *testing.T) {
	tier.Needs(t, tier.Race)
	server := startRedis(t, 1)[0]
	proxy := start(t, servers(server), nearCache)
	client := dial(t, proxy.Addr())
	client.do("SET", "near:k", "1")
	caches(t, server, client, "near:k")
	before := gets(t, server)
	client.do("WATCH", "near:k")
	client.do("GET", "near:k")
	client.do("MULTI")
	client.do("GET", "near:k")
	client.do("EXEC")
	client.do("HELLO", "3")
	client.do("CLIENT", "TRACKING", "ON")
	client.do("GET", "near:k")
	if n := gets(t, server) - before; n != 3 {
		t.Errorf("the server has executed %d GETs, want 3", n)
	}
	client.do("SET", "near:k", "2")
	expect(t, "the invalidation", client.next(), ">2\r\n$10\r\ninvalidate\r\n*1\r\n$6\r\nnear:k\r\n")
}

func TestHotKeysAndExplainIncludeTheNearCache(t *testing.T) {
	tier.Needs(t, tier.Race)
	server := startRedis(t, 1)[0]
	proxy := start(t, servers(server), nearCache)
	client := dial(t, proxy.Addr())
	client.do("SET", "near:k", "1")
	caches(t, server, client, "near:k")
	for range 2000 {
		client.do("GET", "near:k")
	}
	if text := client.do("RINGMAIN", "HOTKEYS"); !regexp.MustCompile(`near:k`).MatchString(text) {
		t.Errorf("the hot keys are %q", text)
	}
	if text := client.do("RINGMAIN", "EXPLAIN", "GET", "near:k"); !regexp.MustCompile(`answered from the near cache`).MatchString(text) {
		t.Errorf("EXPLAIN returns %q", text)
	}
}
