package integration

import (
	"fmt"
	"strings"
	"testing"

	"ringmain/internal/testkit/redistest"
	"ringmain/proxy/locate"
)

const (
	spreadCache = `spread: ["cache:"]`
	// deleteByPattern is how some rate limiters reset their counters.
	deleteByPattern = "local n = 0 for _, k in ipairs(redis.call('KEYS', KEYS[1])) do n = n + redis.call('DEL', k) end return n"
	errSearch       = "in a script would miss the keys on other servers"
	searchLibrary   = `#!lua name=search
redis.register_function('count', function(keys, args) return #redis.call('KEYS', args[1]) end)`
)

// refused checks that the reply to a command is an error with a text.
func (w *wire) refused(text string, args ...string) {
	w.t.Helper()
	if got := w.do(args...); got[0] != '-' || !strings.Contains(got, text) {
		w.t.Errorf("%.100q: %q, want an error with %q", args, got, text)
	}
}

// storeNumbered writes 60 keys with each prefix.
func storeNumbered(w *wire, prefixes ...string) {
	w.t.Helper()
	args := []string{"MSET"}
	for _, prefix := range prefixes {
		for i := range 60 {
			args = append(args, fmt.Sprint(prefix, i), "1")
		}
	}
	expect(w.t, "MSET", w.do(args...), "+OK\r\n")
}

// serversWith returns the names of the servers that have keys with a prefix, such as "ac".
func serversWith(t *testing.T, list []*redistest.Server, database int, prefix string) (names string) {
	t.Helper()
	for i := range list {
		for _, key := range keysOnServers(t, list[i:i+1], database) {
			if strings.HasPrefix(key, prefix) {
				names += nodeName(i)
				break
			}
		}
	}
	return names
}

func TestKeysThatAreNotSpreadWorkTogetherAsOnOneRedis(t *testing.T) {
	requests := [][]string{
		{"RPUSH", "queue:a", "3", "1", "2"}, {"MSET", "weight:1", "30", "weight:2", "20", "weight:3", "10"}, {"SET", "cache:1", "x"},
		{"SORT", "queue:a", "BY", "weight:*", "GET", "weight:*", "STORE", "sorted"}, {"LRANGE", "sorted", "0", "-1"},
		{"BLMOVE", "queue:a", "working", "LEFT", "LEFT", "1"}, {"BRPOP", "queue:b", "queue:a", "1"}, {"RENAME", "working", "{done}:1"},
		{"MSETNX", "x", "1", "y", "2"}, {"RENAME", "cache:1", "old:{cache:1}"},
		{"WATCH", "x", "y"}, {"MULTI"}, {"INCR", "x"}, {"DEL", "y", "sorted"}, {"EVAL", incrArgument, "0", "z"}, {"EXEC"},
		{"MULTI"}, {"INCR", "cache:2"}, {"EVAL", "return 1", "0"}, {"EXEC"},
		{"EVAL", incrArgument, "1", "x", "job:1"}, {"EVAL", incrArgument, "2", "x", "y", "job:2"}, {"EVAL", incrArgument, "0", "job:3"},
		{"EVAL", "return redis.call('sort', KEYS[1], 'by', 'weight:*')", "1", "queue:a"},
		{"FUNCTION", "LOAD", keysLibrary}, {"FCALL", "incr", "1", "x", "job:4"}, {"FCALL", "incr", "0", "job:5"},
		{"FUNCTION", "LOAD", searchLibrary}, {"FCALL", "count", "0", "job:*"}, {"FCALL", "count", "1", "x", "job:?"},
		{"MGET", "job:1", "job:2", "job:3", "job:4", "job:5", "z"}, {"EVAL", deleteByPattern, "1", "job:*"}, {"DBSIZE"},
	}
	for _, settings := range []string{spreadCache, spreadCache + ", strict_keys: true", spreadCache + ", split_transactions: true"} {
		r := startReloadable(t, keysConfig(startRedis(t, 3), settings)+acceptsKeys) // for the searches
		w, reference := dial(t, r.Addr()), dial(t, redistest.Start(t).Addr())
		for _, args := range requests {
			expect(t, fmt.Sprintf("%s: %q", settings, args), w.do(args...), reference.do(args...))
		}
		if r.log.contains("keys that are used together") {
			t.Errorf("%s: the log warns of keys that are always together", settings)
		}
	}
}

func TestSpreadKeysCannotBeUsedWithTheOthers(t *testing.T) {
	list := startRedis(t, 3)
	w := dial(t, startFrom(t, keysConfig(list, spreadCache)).Addr())
	storeNumbered(w, "cache:", "job:")
	if cache, jobs := serversWith(t, list, 0, "cache:"), serversWith(t, list, 0, "job:"); cache != "abc" || jobs != "a" {
		t.Fatalf("the cache is on %q, and the jobs on %q", cache, jobs)
	}
	elsewhere := keysOnServers(t, list[1:], 0)[0]
	expect(t, "RENAME", w.do("RENAME", "job:1", elsewhere), "-"+locate.ErrCrossSlot+"\r\n")
	w.refused("BY option of SORT denied", "SORT", "list", "BY", "cache:*")
	w.refused("GET option of SORT denied", "SORT", "list", "GET", "c*")
	w.refused("on a key that is spread, but declares no keys", "EVAL", incrArgument, "0", elsewhere)
	w.refused("CROSSSLOT", "EVAL", "return 1", "2", "test1", "test2") // Redisson's question
	w.do("MULTI")
	w.do("INCR", elsewhere)
	w.refused("CROSSSLOT", "EVAL", incrArgument, "0", "job:1")
	w.do("DISCARD")
	for args, want := range map[string]string{
		"GET job:1": `key "job:1", which is not spread: pool main, node "a"`, "FCALL f 0": `executed by node "a", which has the keys that are not spread`,
	} {
		if got := w.do(strings.Fields("RINGMAIN EXPLAIN " + args)...); !strings.Contains(got, want) {
			t.Errorf("%s is explained as %q", args, got)
		}
	}

	strict := dial(t, startFrom(t, keysConfig(list, spreadCache+", strict_keys: true")).Addr())
	sameServer := keysOnServers(t, list[:1], 0)[0]
	expect(t, "RENAME", strict.do("RENAME", "job:1", sameServer), errCrossSlot)
	strict.refused(errNonLocal, "EVAL", incrArgument, "1", "job:1", sameServer)
	strict.refused(errNonLocal, "EVAL", incrArgument, "1", "job:1", "job:{cache:1}")
	strict.refused(errNonLocal, "EVAL", incrArgument, "1", sameServer, "job:1")
	strict.refused("BY option of SORT denied", "EVAL", "return redis.call('sort', KEYS[1], 'by', 'ca*')", "1", "list")
}

func TestScriptsThatSearchGetAllMatchesOrAnError(t *testing.T) {
	const scan = "return #redis.call('SCAN', 0, 'COUNT', 1000, 'match', ARGV[1])[2]"
	const anyCommand = "return #redis.call(ARGV[2], ARGV[1])"
	for _, c := range []struct {
		servers        int
		settings, key  string
		whole, partial []string // patterns; each of whole has 60 matches
	}{
		{1, "", "x", []string{"cache:*", "job:*", "*t}*"}, nil},
		{3, "", "t", []string{"{t}*", "{t}[0-9]*"}, []string{"*", "job:*", "{t*", "*{t}*", "{u}*", "job:1"}},
		{3, "strict_keys: true", "t", []string{"{t}*"}, []string{"job:*"}},
		{3, "spread: []", "x", []string{"cache:*", "*t}*"}, nil},
		{3, spreadCache, "x", []string{"job:*", "j?b:*", "{t}*", "{t*"}, []string{"*", "c*", "cache:*", "cache:1", "[c]ache:*", `\cache:*`, "job:{*", "x{cache:1}*"}},
		{3, spreadCache, "cache:1", nil, []string{"job:*", "cache:1*"}},
	} {
		w := dial(t, startFrom(t, keysConfig(startRedis(t, c.servers), c.settings)+acceptsKeys).Addr())
		storeNumbered(w, "cache:", "job:", "{t}")
		w.do("FUNCTION", "LOAD", searchLibrary)
		calls := func(pattern string) [][]string {
			return [][]string{
				{"FCALL", "count", "1", c.key, pattern}, {"EVAL", scan, "1", c.key, pattern}, {"EVAL_RO", anyCommand, "1", c.key, pattern, "keys"},
			}
		}
		for _, pattern := range c.partial {
			for _, args := range calls(pattern) {
				w.refused(errSearch, args...)
			}
		}
		for _, pattern := range c.whole {
			for _, args := range calls(pattern) {
				expect(t, fmt.Sprintf("%q with %q", args, c.settings), w.do(args...), ":60\r\n")
			}
		}
		if len(c.partial) > 0 {
			for _, command := range []string{"'DBSIZE'", "'FLUSHALL'", "'RANDOMKEY'", "'SCAN', 0"} {
				w.refused(errSearch, "EVAL", "return redis.call("+command+")", "1", c.key)
			}
			w.refused(errSearch, "EVAL", deleteByPattern, "1", "cache:*")
		}
		expect(t, "DBSIZE", w.do("DBSIZE"), ":180\r\n")
	}
}

func TestAFunctionCannotSearchAfterItsLibraryIsReplaced(t *testing.T) {
	w := dial(t, startFrom(t, keysConfig(startRedis(t, 2), "")).Addr())
	w.do("FUNCTION", "LOAD", strings.Replace(searchLibrary, "#redis.call('KEYS', args[1])", "7", 1))
	for range 3 {
		expect(t, "a harmless function", w.do("FCALL", "count", "1", "x", "*"), ":7\r\n")
	}
	w.do("FUNCTION", "LOAD", "REPLACE", searchLibrary)
	for range 3 {
		w.refused(errSearch, "FCALL", "count", "1", "x", "*")
	}
}

func TestAScriptWhoseKeysShareAServerByLuckCannotSearch(t *testing.T) {
	list := startRedis(t, 3)
	w := dial(t, startFrom(t, keysConfig(list, "")).Addr())
	storeNumbered(w, "k")
	lucky := keysOnServers(t, list[:1], 0)
	w.refused(errSearch, "EVAL", "return redis.call('KEYS', 'k*')", "2", lucky[0], lucky[1])
	expect(t, "other commands", w.do("EVAL", "return redis.call(ARGV[1], KEYS[2])", "2", lucky[0], lucky[1], "INCR"), ":2\r\n")
}

func TestSpreadSeesTheKeyPrefixOfAnAccount(t *testing.T) {
	list := startRedis(t, 3)
	r := startFrom(t, keysConfig(list, `spread: ["shop:cache:"]`)+"users: [{name: shop, password: secret-two, access: write, key_prefix: 'shop:'}]")
	w := dial(t, r.Addr())
	w.do("AUTH", "shop", "secret-two")
	storeNumbered(w, "cache:", "job:")
	if cache, jobs := serversWith(t, list, 0, "shop:cache:"), serversWith(t, list, 0, "shop:job:"); cache != "abc" || jobs != "a" {
		t.Errorf("the cache is on %q, and the jobs on %q", cache, jobs)
	}
	expect(t, "a transaction", strings.Join(w.transact("INCR job:1", "RENAME job:2 done"), ""), "+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n:2\r\n+OK\r\n")
}
