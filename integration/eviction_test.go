package integration

import (
	"fmt"
	"testing"

	"ringmain/internal/state"
	"ringmain/internal/testkit/redistest"
)

// These tests have caches whose servers evict any key. Each eviction samples every database, so it always meets the keys of a refuge.

// fillWithPopularKeys gives a server with allkeys-lfu keys whose count is above that of a new one, and no room for more.
func fillWithPopularKeys(t *testing.T, s *redistest.Server) {
	t.Helper()
	execute(t, s, "EVAL", `redis.call('SET', 'model', string.rep('x', 1000))
		local dump = redis.call('DUMP', 'model')
		for i = 1, 10000 do redis.call('RESTORE', 'popular' .. i, 0, dump, 'FREQ', 13) end`, 0)
	execute(t, s, "CONFIG", "SET", "maxmemory", "8mb")
}

// keepsOwnKeys waits until a server has raised some keys in its refuge, and checks that they outlast evictions.
func keepsOwnKeys(t *testing.T, s *redistest.Server, keys ...string) {
	t.Helper()
	w := dial(t, s.Addr())
	defer w.Close()
	w.do("SELECT", "15")
	const least = "local n = 255 for _, key in ipairs(KEYS) do n = math.min(n, redis.call('OBJECT', 'FREQ', key) or 0) end return n > 13"
	check := append([]string{"EVAL", least, fmt.Sprint(len(keys))}, keys...)
	eventually(t, "the keys have high counts", func() bool { return w.do(check...) == ":1\r\n" })
	for i := range 300 {
		execute(t, s, "SET", fmt.Sprint("new", i), repeat(1000, "x"))
	}
	expect(t, "the counts after evictions", w.do(check...), ":1\r\n")
}

func TestMarkerOutlastsEvictionsUnderLFU(t *testing.T) {
	for account, rules := range map[string][]any{"any account": {"+@all"}, "an account without RESTORE": {"-restore"}} {
		t.Run(account, func(t *testing.T) {
			list := startRedis(t, 3, "maxmemory-policy", "allkeys-lfu")
			r := start(t, servers(list...), rerouting(soon))
			w := dial(t, r.addr)
			expect(t, "SET", w.do("SET", "key", "value"), "+OK\r\n")
			fillWithPopularKeys(t, list[0])
			execute(t, list[0], append([]any{"ACL", "SETUSER", "default"}, rules...)...)
			onRedis(t, list[0], "15", "DEL "+state.MarkerKey)
			keepsOwnKeys(t, list[0], state.MarkerKey)

			expect(t, "FLUSHALL", w.do("FLUSHALL"), "+OK\r\n")
			keepsOwnKeys(t, list[0], state.MarkerKey)
		})
	}
}

func TestStartOnFullServersOnlyKeepsDataThatNoCacheHasUsed(t *testing.T) {
	list := startRedis(t, 3, "maxmemory", "4mb", "maxmemory-policy", "allkeys-lru")
	plain := start(t, servers(list...))
	w := dial(t, plain.addr)
	for i := range 200 {
		expect(t, "SET", w.do("SET", fmt.Sprint("large", i), repeat(60_000, "x")), "+OK\r\n")
	}
	for _, s := range list {
		execute(t, s, "CONFIG", "SET", "maxmemory", "100mb")
	}
	expect(t, "SET", w.do("SET", "key", "value"), "+OK\r\n")
	plain.stop()

	for _, want := range []string{"$5\r\nvalue\r\n", "$-1\r\n"} {
		cache := start(t, servers(list...), rerouting(soon))
		expect(t, "GET", dial(t, cache.addr).do("GET", "key"), want)
		cache.stop()
		for _, s := range list {
			onRedis(t, s, "15", "FLUSHDB")
		}
	}
}
