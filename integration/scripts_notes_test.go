package integration

import (
	"fmt"
	"strings"
	"testing"

	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
	"ringmain/proxy/scripts"
)

const countMatches = "return #redis.call('KEYS', ARGV[1])"

// twoProxies returns connections to two proxies of the same three servers, which have 60 keys of each prefix.
func twoProxies(t *testing.T, settings string) (first, second *wire) {
	text := keysConfig(startRedis(t, 3), settings) + acceptsKeys // so that only searches are refused
	first, second = dial(t, startFrom(t, text).Addr()), dial(t, startFrom(t, text).Addr())
	storeNumbered(first, "k", "{t}", "cache:")
	return first, second
}

func shaOf(script string) string {
	digest := scripts.DigestOf([]byte(script))
	return string(digest[:])
}

func TestRefusedScriptDoesNotRunThroughAProxyThatHasNotSeenIt(t *testing.T) {
	t.Parallel()
	first, second := twoProxies(t, "")
	for way, introduce := range map[string]func(script string, args []string) string{
		"SCRIPT LOAD": func(script string, args []string) string {
			expect(t, "the digest", first.do("SCRIPT", "LOAD", script), "$40\r\n"+shaOf(script)+"\r\n")
			return first.do(append([]string{"EVALSHA", shaOf(script)}, args...)...)
		},
		"EVAL": func(script string, args []string) string {
			return first.do(append([]string{"EVAL", script}, args...)...)
		},
		"EVAL_RO": func(script string, args []string) string {
			return first.do(append([]string{"EVAL_RO", script}, args...)...)
		},
		"MULTI": func(script string, args []string) string {
			first.do("MULTI")
			first.do("SCRIPT", "LOAD", script)
			first.do("EXEC")
			first.do("MULTI")
			first.do(append([]string{"EVAL", script}, args...)...)
			first.do(append([]string{"EVALSHA", shaOf(script)}, args...)...)
			return first.do("EXEC")
		},
	} {
		for _, call := range [][]string{
			{countMatches, "1", "k1", "k*"},
			{"return redis.call('KEYS', KEYS[1] .. '*')", "1", "k"},
			{"if ARGV[1] then return redis.call('SCAN', 0, 'MATCH', 'k*') end", "1", "k1", "yes"},
			{"return redis.call('DBSIZE')", "1", "k1"},
			{"return redis.call('KEYS', '{t}*')", "1", "{u}"},
			{"if ARGV[1] then return redis.call('DBSIZE') end", "1", "{u}", "yes"},
			{"local name = 'keys' return redis.call(name, 'k*')", "1", "k1"},
			{"return redis.call(unpack(ARGV))", "1", "k1", "KEYS", "k*"},
			{"return redis.call(unpack(ARGV))", "1", "k1", "scan", "0"},
		} {
			script, args := call[0]+" -- "+way, call[1:]
			if got := introduce(script, args); !strings.Contains(got, errSearch) {
				t.Errorf("%s, at the first proxy: %.100q", script, got)
			}
			expect(t, script+": SCRIPT EXISTS", first.do("SCRIPT", "EXISTS", scripts.UnknownDigest, shaOf(script)), "*2\r\n:0\r\n:1\r\n")
			for _, name := range []string{"EVALSHA", "EVALSHA_RO"} {
				expectUnrun(t, script, second.do(append([]string{name, shaOf(script)}, args...)...))
			}
		}
	}
}

func TestWorkingScriptsRunThroughAProxyThatHasNotSeenThem(t *testing.T) {
	t.Parallel()
	for settings, calls := range map[string][][]string{
		"": {
			{"return redis.call('INCRBY', KEYS[1], 60 * #ARGV / 3)", "1", "new", "keys", `["*"]`, "scan"},
			{"return redis.call('INCRBY', KEYS[1], 60)", "1", "new?*", "*"},
			{"return redis.call('INCRBY', KEYS[1] .. ':undeclared', 60)", "1", "{u}"},
			{"return #redis.call('KEYS', '{t}*')", "1", "{t}"},
			{countMatches, "1", "{t}", "{t}*"},
			{"local prefix = KEYS[1] return #redis.call('KEYS', prefix .. '*')", "1", "{t}"},
			{"return #redis.call('KEYS', '{' .. KEYS[1] .. '}*')", "1", "t"},
			{"if ARGV[1] then return redis.call('KEYS', '*') end return 60", "1", "k1"},
			{"if ARGV[2] then return redis.call('KEYS', ARGV[1]) end return 60", "1", "page?", "k*"},
			{"return 60 + #redis.call('KEYS', 'user:{' .. KEYS[1] .. '}:*')", "1", "t"},
			{"return 60 * redis.call('HSET', KEYS[1], unpack(ARGV))", "1", "hash", "keys", "*"},
			{"return #redis.call(unpack(ARGV))", "1", "{t}", "KEYS", "{t}*"},
			{"return #redis.call('SCAN', 0, 'COUNT', 1000, 'match', '{' .. ARGV[1] .. '}*')[2]", "1", "{t}", "t"},
		},
		`spread: ["cache:"]`: {{"return #redis.call('KEYS', 'k' .. ARGV[1])", "1", "k1", "*"}},
		"spread: []":         {{countMatches, "1", "k1", "k*"}, {"return #redis.call(unpack(ARGV))", "1", "k1", "KEYS", "k*"}},
	} {
		first, second := twoProxies(t, settings)
		for _, call := range calls {
			first.do("SCRIPT", "LOAD", call[0])
			expect(t, call[0], second.do(append([]string{"EVALSHA", shaOf(call[0])}, call[1:]...)...), ":60\r\n")
		}
	}
}

func TestScriptThatHasWorkedElsewhereStopsThereWhenItIsRefused(t *testing.T) {
	t.Parallel()
	first, second := twoProxies(t, "")
	const byPrefix = "return #redis.call('KEYS', ARGV[1] .. '*')"
	first.do("SCRIPT", "LOAD", byPrefix)
	expect(t, "a narrow search", second.do("EVALSHA", shaOf(byPrefix), "1", "{t}", "{t}"), ":60\r\n")
	first.refused(errSearch, "EVALSHA", shaOf(byPrefix), "1", "{t}", "k")
	for _, key := range []string{"{t}", "{u}", "{v}", "{w}", "{x}", "{y}"} { // on all servers
		expectUnrun(t, key, second.do("EVALSHA", shaOf(byPrefix), "1", key, "k"))
	}
	second.do("SCRIPT", "LOAD", byPrefix)
	expect(t, "with the text", second.do("EVALSHA", shaOf(byPrefix), "1", "{t}", "{t}"), ":60\r\n")
}

func TestScriptThatWouldBeRefusedDoesNotRunAfterALoadElsewhere(t *testing.T) {
	t.Parallel()
	first, second := twoProxies(t, "")
	for _, call := range [][]string{
		{countMatches, "1", "k1", "k*"},
		{"return redis.call('KEYS', KEYS[1] .. '*')", "1", "k"},
		{"return redis.call('DBSIZE')", "1", "k1"},
		{"return redis.call('KEYS', 'k*')", "1", "{t}"},
		{"return redis.call('FLUSHDB')", "1", "{t}"},
		{"repeat local page = redis.pcall('SCAN', 0, 'MATCH', ARGV[1] .. '*') return page until true", "1", "k1", "k"},
		{"for _, key in ipairs(redis.call('KEYS', KEYS[1])) do redis.call('DEL', key) end", "1", "k*"},
	} {
		first.do("SCRIPT", "LOAD", call[0])
		expectUnrun(t, call[0], second.do(append([]string{"EVALSHA", shaOf(call[0])}, call[1:]...)...))
	}
}

func TestRefusedFlushDoesNotRunThroughAnotherProxyOfOneServer(t *testing.T) {
	t.Parallel()
	text := keysConfig(startRedis(t, 1), "") + "users: [{name: default, password: secret, access: write}]\n"
	first, second := dial(t, startFrom(t, text).Addr()), dial(t, startFrom(t, text).Addr())
	for _, w := range []*wire{first, second} {
		expect(t, "AUTH", w.do("AUTH", "secret"), "+OK\r\n")
	}
	first.do("SET", "k", "kept")
	for keys, script := range []string{"if ARGV[1] then redis.call('FLUSHDB') end", "if ARGV[1] then redis.call('FLUSHALL') end"} {
		call := append([]string{"EVALSHA", shaOf(script), fmt.Sprint(keys)}, []string{"k"}[:keys]...)
		first.do("SCRIPT", "LOAD", script)
		expect(t, "without the flush", second.do(call...), "$-1\r\n")
		first.refused("NOPERM", append(call, "yes")...)
		second.do(append(call, "yes")...)
		expect(t, "the key", first.do("GET", "k"), "$4\r\nkept\r\n")
	}
}

// expectUnrun accepts the guard's error, too, because Valkey shows the text to each proxy.
func expectUnrun(t *testing.T, what, reply string) {
	t.Helper()
	if !strings.HasPrefix(reply, "-NOSCRIPT ") && !strings.Contains(reply, errSearch) {
		t.Errorf("%s, at the second proxy: %.100q", what, reply)
	}
}

func TestNewServerGetsTheNotesWithAScript(t *testing.T) {
	t.Parallel()
	list := startRedis(t, 3)
	p := startSole(t, durablePool, nodesAt(list[:2]...))
	execute(t, p.Server, "SCRIPT", "LOAD", countMatches)
	dial(t, p.Addr()).refused(errSearch, "EVALSHA", shaOf(countMatches), "1", "{t}", "k*")
	p.change(nodesAt(list...))
	awaitScript(t, list[2], shaOf(countMatches))
	note := shaOf("-- Ringmain, script " + shaOf(countMatches) + " was refused\nreturn")
	expect(t, "the note on the new server", fmt.Sprint(execute(t, list[2], "SCRIPT", "EXISTS", note)), "[1]")
}

func TestEachProxyGuardsAScriptThatValkeyShows(t *testing.T) {
	tier.All(t, "needs newer servers")
	t.Setenv(redistest.Variable, "valkey-8")
	first, second := twoProxies(t, "")
	first.do("SCRIPT", "LOAD", countMatches)
	second.refused(errSearch, "EVALSHA", shaOf(countMatches), "1", "k1", "k*")
	expect(t, "a narrow search", second.do("EVALSHA", shaOf(countMatches), "1", "{t}", "{t}*"), ":60\r\n")
}
