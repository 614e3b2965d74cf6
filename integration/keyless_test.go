package integration

import (
	"fmt"
	"strings"
	"testing"

	"ringmain/internal/testkit/tier"
)

const keylessLibrary = `#!lua name=keyless
local calls = 0
local function hello(keys, args) calls = calls + 1 return {#keys, args[1], calls} end
redis.register_function('hello', hello)
redis.register_function{function_name='look', callback=hello, flags={'no-writes'}}
redis.register_function('count', function(keys, args) return redis.call('incr', args[1]) end)
redis.register_function('bad', function(keys, args) return nosuch end)`

// keylessCases are sent to Ringmain and to Redis, which must reply the same.
var keylessCases = [][]string{
	{"EVAL", "return 1", "0"},
	{"EVAL", "return {#KEYS, ARGV[1], ARGV[2]}", "0", "a", "\x00\r\n"},
	{"EVAL", "return #redis.call('time')", "0"},
	{"EVAL", "return redis.call('PING')", "0"},
	{"EVAL", "return redis.call('echo', ARGV[1])", "0", "x"},
	{"EVAL", "return redis.call('publish', 'nobody', 'x')", "0"},
	{"EVAL", "return {redis.sha1hex('x'), redis.LOG_WARNING, cjson.encode({1})}", "0"},
	{"EVAL", "return redis.error_reply('MY error')", "0"},
	{"EVAL", "return redis.status_reply('FINE')", "0"},
	{"EVAL", "#!lua flags=no-writes\nreturn 7", "0"},
	{"EVAL", "#!nosuch\nreturn 7", "0"},
	{"EVAL", "#!lua", "0"},
	{"EVAL", "not lua", "0"},
	{"EVAL", "\n\nreturn nosuch", "0"},
	{"EVAL", "\nx = 1", "0"},
	{"EVAL", "error('mine')", "0"},
	{"EVAL", "return redis.call('time', 'x')", "0"},
	{"EVAL", "return redis.pcall('time', 'x')", "0"},
	{"EVAL", "return redis.call()", "0"},
	{"EVAL", "return redis.call('subscribe', 'x')", "0"},
	{"EVAL", "return _G.redis.call('ping')", "0"},
	{"EVAL", "return 1 -- a comment", "0"},
	{"EVAL", "", "0"},
	{"EVAL_RO", "return 2", "0"},
	{"EVAL", "return 1", "x"}, {"EVAL", "return 1", "-1"}, {"EVAL", "return 1", "1"},
	{"EVALSHA", "e0e1f9fabfc9d4800c877a703b823ac0578ff8db", "0"},
	{"EVALSHA_RO", "E0E1F9FABFC9D4800C877A703B823AC0578FF8DB", "0"},
	{"EVALSHA", "0000000000000000000000000000000000000001", "0"},
	{"EVALSHA", "short", "0"},
	{"SCRIPT", "EXISTS", "e0e1f9fabfc9d4800c877a703b823ac0578ff8db"},
	{"MULTI"}, {"EVAL", "return 1", "0"}, {"EVALSHA", "e0e1f9fabfc9d4800c877a703b823ac0578ff8db", "0"}, {"EVALSHA", "short", "0"}, {"EVAL", "return nosuch", "0"}, {"EXEC"},
	{"FCALL", "hello", "0", "x"}, {"FCALL", "HELLO", "0"},
	{"FCALL", "nosuch", "0"}, {"FCALL_RO", "look", "0"}, {"FCALL_RO", "hello", "0"},
}

func TestScriptsWithoutKeysThatUseNoneWorkAsInRedis(t *testing.T) {
	tier.Needs(t, tier.Newer)
	a := newTestbed(t)
	for _, protocol := range []string{"2", "3"} {
		got, want := dial(t, a.proxy.Addr()), dial(t, a.reference.Addr())
		for _, w := range []*wire{got, want} {
			w.do("HELLO", protocol)
			w.do("FUNCTION", "LOAD", "REPLACE", keylessLibrary)
		}
		for _, args := range keylessCases {
			// A function may run in a new environment each time, so its variables are lost.
			if answer := want.do(args...); args[0] != "FCALL" && args[0] != "FCALL_RO" || !strings.HasPrefix(answer, "*") {
				expect(t, strings.Join(args, " "), got.do(args...), answer)
			}
		}
		expect(t, "FCALL", got.do("FCALL", "hello", "0", "x"), "*3\r\n:0\r\n$1\r\nx\r\n:1\r\n")
	}
}

// keyedCases are scripts and functions that use keys without declaring them. Ringmain must refuse them with an
// error that contains refusal.
var keyedCases = []struct {
	refusal string
	args    []string
}{
	{"calls 'get' but declares no keys", []string{"EVAL", "return redis.call('GET', ARGV[1])", "0", "k"}},
	{"calls 'set' but declares no keys", []string{"EVAL", "\nreturn redis.pcall('set', 'k', 'x')", "0"}},
	{"calls 'set' but declares no keys", []string{"EVAL", "#!lua flags=allow-oom\nreturn redis.call('set', 'k', 'x')", "0"}},
	{"calls 'set' but declares no keys", []string{"EVAL", "local ok, failure = pcall(redis.call, 'set', 'k', 'x') return failure", "0"}},
	{"calls 'set' but declares no keys", []string{"EVAL", "return _G.redis.call('set', 'k', 'x')", "0"}},
	{"calls 'get' but declares no keys", []string{"EVAL_RO", "return redis.call('get', 'k')", "0"}},
	{"cannot compile code", []string{"EVAL", "return loadstring('return redis.call([[set]], [[k]], 1)')()", "0"}},
	{"'keys' in a script would reach one server of several", []string{"EVAL", "for _, k in ipairs(redis.call('keys', ARGV[1])) do redis.call('del', k) end", "0", "k*"}},
	{"'flushall' in a script would reach one server of several", []string{"EVAL", "return redis.call('flushall')", "0"}},
	{"'dbsize' in a script would reach one server of several", []string{"EVAL", "return redis.call('dbsize')", "0"}},
	{"calls 'incr' but declares no keys", []string{"FCALL", "count", "0", "k"}},
}

func TestScriptsThatUseKeysWithoutDeclaringThemAreRefused(t *testing.T) {
	tier.Needs(t, tier.Newer)
	list := startRedis(t, 3)
	r := start(t, servers(list...))
	w := dial(t, r.Addr())
	w.do("FUNCTION", "LOAD", keylessLibrary)
	for _, c := range keyedCases {
		if got := w.do(c.args...); !strings.Contains(got, "ERR ") || !strings.Contains(got, c.refusal) {
			t.Errorf("%q: %q, want an error that says %q", c.args, got, c.refusal)
		}
	}
	sha := digestOf(t, r.Addr(), "return redis.call('set', 'k', 1)")
	_, own := list[0].Do("EVAL", "error('x')", "0")
	names := !strings.Contains(fmt.Sprint(own), "script: on") // Valkey 9.1 omits the digest in its errors
	if got := w.do("EVALSHA", sha, "0"); !strings.Contains(got, "declares no keys") || names && !strings.Contains(got, sha) {
		t.Errorf("EVALSHA: %q", got)
	}
	w.do("MULTI")
	w.do("EVAL", "return redis.call('set', 'k', 1)", "0")
	if got := w.do("EXEC"); !strings.Contains(got, "declares no keys") {
		t.Errorf("EVAL within MULTI: %q", got)
	}
	for i, s := range list {
		if n := must[any](t)(s.Do("DBSIZE")); n != int64(0) {
			t.Errorf("server %d has %v keys", i, n)
		}
	}
}

func TestScriptsNeedNotDeclareKeysWhereOneServerHasAll(t *testing.T) {
	list := startRedis(t, 1)
	w := dial(t, start(t, servers(list...)).Addr())
	w.do("FUNCTION", "LOAD", keylessLibrary)
	expect(t, "EVAL", w.do("EVAL", "return redis.call('incr', 'k')", "0"), ":1\r\n")
	expect(t, "FCALL", w.do("FCALL", "count", "0", "k"), ":2\r\n")
	expect(t, "EVAL of KEYS", w.do("EVAL", "return redis.call('keys', '*')", "0"), "*1\r\n$1\r\nk\r\n")
}

func TestEmbeddedServersRefuseKeysThatAreNotDeclared(t *testing.T) {
	w := dial(t, start(t, nil).Addr())
	expect(t, "EVAL", w.do("EVAL", "return ARGV[1]", "0", "x"), "$1\r\nx\r\n")
	if got := w.do("EVAL", "return redis.call('get', 'k')", "0"); got[0] != '-' || !strings.Contains(got, "declares no keys") {
		t.Errorf("a script that uses a key: %q", got)
	}
}
