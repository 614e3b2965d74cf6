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
	text := keysConfig(startRedis(t, 3), settings)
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
				got := second.do(append([]string{name, shaOf(script)}, args...)...)
				if !strings.HasPrefix(got, "-NOSCRIPT ") && !strings.Contains(got, errSearch) { // the latter if the servers show the text
					t.Errorf("%s, at the second proxy: %.100q", script, got)
				}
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

func TestWithheldScriptWorksThroughEachProxyThatHasItsText(t *testing.T) {
	t.Parallel()
	first, second := twoProxies(t, "")
	call := []string{"EVALSHA", shaOf(countMatches), "1", "{t}", "{t}*"}
	for _, w := range []*wire{first, second} {
		w.do("SCRIPT", "LOAD", countMatches)
		expect(t, "a narrow search", w.do(call...), ":60\r\n")
	}
	second.do("SCRIPT", "FLUSH")
	expect(t, "after a flush", second.do("SCRIPT", "EXISTS", shaOf(countMatches)), "*1\r\n:0\r\n")
	if first.do("SCRIPT", "EXISTS", shaOf(countMatches)) == "*1\r\n:0\r\n" {
		first.do("SCRIPT", "LOAD", countMatches)
	}
	expect(t, "after a flush through another proxy", first.do(call...), ":60\r\n")
}

func TestNewServerGetsNoScriptThatItsPoolMayRefuse(t *testing.T) {
	t.Parallel()
	list := startRedis(t, 3)
	if strings.Contains(fmt.Sprint(execute(t, list[0], "INFO", "server")), "valkey_version") {
		t.Skip("Valkey shows the text to each proxy")
	}
	p := startSole(t, durablePool, nodesAt(list[:2]...))
	execute(t, p.Server, "SCRIPT", "LOAD", countMatches)
	execute(t, p.Server, "SCRIPT", "LOAD", limiterScript) // is supplied last
	p.change(nodesAt(list...))
	awaitScript(t, list[2], shaOf(limiterScript))
	expect(t, "the new server", fmt.Sprint(execute(t, list[2], "SCRIPT", "EXISTS", shaOf(countMatches))), "[0]")
}

func TestEachProxyGuardsAScriptThatValkeyShows(t *testing.T) {
	tier.All(t, "needs newer servers")
	t.Setenv(redistest.Variable, "valkey-8")
	first, second := twoProxies(t, "")
	first.do("SCRIPT", "LOAD", countMatches)
	second.refused(errSearch, "EVALSHA", shaOf(countMatches), "1", "k1", "k*")
	expect(t, "a narrow search", second.do("EVALSHA", shaOf(countMatches), "1", "{t}", "{t}*"), ":60\r\n")
}
