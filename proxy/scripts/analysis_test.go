package scripts

import (
	"strings"
	"testing"
)

var provenScripts = []string{
	"return 1",
	"#!lua flags=no-writes\nreturn redis.call('GET', KEYS[1])",
	"if redis.call('get', KEYS[1]) == ARGV[1] then return redis.pcall('del', KEYS[1], KEYS[2]) end return 0",
	"local key, call = KEYS[1], server.call call('incr', key) return call('pexpire', key, tonumber(ARGV[1]))",
	"for _, k in ipairs(KEYS) do redis.call('del', k) end for i = 1, #KEYS do redis['call']('get', KEYS[i]) end",
	"return redis.call('del', unpack(KEYS))",
	"return redis.call('rpush', KEYS[1], unpack(ARGV))",
	"return redis.call('mset', KEYS[1], ARGV[1], KEYS[2], ARGV[2])",
	"return redis.call('zunionstore', KEYS[1], 2, KEYS[2], KEYS[3], 'weights', 1, ARGV[1])",
	"return redis.call('object', 'encoding', KEYS[1])",
	"local function f(v) return redis.call('set', KEYS[1], v) end redis.log(redis.LOG_DEBUG, 'x') return f(1)",
	"local k = KEYS[1] do local k = ARGV[1] end return redis.call('get', k)",
	"#!lua name=l\nlocal function f(keys) return redis.call('get', keys[1]) end redis.register_function{function_name='f', callback=f}",
	"#!lua name=l\nredis.register_function('f', function(k, a) return redis.call('set', k[1], a[1]) end)",
}

var unprovenScripts = []string{
	"not lua",
	"return redis.call('get', ARGV[1])",
	"return redis.call('get', 'k')",
	"return redis.call('get', KEYS[1] .. ':x')",
	"return redis.call('get', KEYS[1] or ARGV[1])",
	"return redis.call('del', KEYS[1], unpack(ARGV))",
	"return redis.call('rename', KEYS[1], ARGV[1])",
	"return redis.call('blpop', KEYS[1], unpack(ARGV))",
	"return redis.call('mset', KEYS[1], unpack(ARGV))",
	"return redis.call('bitop', unpack(ARGV))",
	"return redis.call(ARGV[1], KEYS[1])",
	"return redis.call(unpack(KEYS))",
	"return redis.call('module.command', KEYS[1])",
	"return redis.call('object', ARGV[1], ARGV[2])",
	"return redis.call('object', 'encoding', ARGV[1])",
	"return redis.call('sort', KEYS[1], 'by', 'w*')",
	"return redis.call('zunionstore', KEYS[1], ARGV[1], KEYS[2], ARGV[2])",
	"return redis.call('zunionstore', KEYS[1], 2, KEYS[2], ARGV[2])",
	"return redis.call('xread', 'streams', ARGV[1], 0)",
	"KEYS[1] = 'k' return redis.call('get', KEYS[1])",
	"local t = KEYS table.insert(t, 'k') return redis.call('get', KEYS[2])",
	"local KEYS = ARGV return redis.call('get', KEYS[1])",
	"local function f(KEYS) return redis.call('get', KEYS[1]) end return f(ARGV)",
	"local k = KEYS[1] for i = 1, 2 do redis.call('get', k) k = ARGV[1] end",
	"local k = KEYS[1] repeat local k = 'x' until redis.call('get', k)",
	"local self, t = KEYS[1], {} function t:f() return redis.call('get', self) end return t.f('x')",
	"for k in pairs(KEYS) do redis.call('get', k) end",
	"local function unpack() return 'k' end return redis.call('del', unpack(KEYS))",
	"local redis = function() return redis.call('get', 'k') end return redis()",
	"return pcall(redis.call, 'get', 'k')",
	"local t = {redis} return t[1].call('get', 'k')",
	"return redis[ARGV[1]]('get', 'k')",
	"return (function() return server end)().call('get', 'k')",
	"return _G.redis.call('get', 'k')",
	"return loadstring(ARGV[1])()",
	"#!lua name=l\nlocal function f(keys) return redis.call('get', keys[1]) end redis.register_function('f', f)\n" +
		"redis.register_function('g', function(_, args) return f(args) end)",
	"return 1" + strings.Repeat(" ", maxAnalysed),
}

func TestOnlyScriptsThatUseNothingButKEYSAreProven(t *testing.T) {
	for want, list := range map[bool][]string{true: provenScripts, false: unprovenScripts} {
		for _, body := range list {
			if got := unstored([]byte(body)).proven(false); got != want {
				t.Errorf("%.200q: proven is %v", body, got)
			}
		}
	}
}

func TestScriptsWithoutKeysAreProvenIfAnyServerGivesTheSameResult(t *testing.T) {
	for body, want := range map[string]bool{
		"return ARGV[1]": true, "return redis.call('TIME')": true, "return redis.call('publish', ARGV[1], 1)": true,
		"return redis.call('dbsize')": false, "return redis.call('get', 'k')": false, "return redis.call(ARGV[1])": false,
	} {
		if got := unstored([]byte(body)).proven(true); got != want {
			t.Errorf("%q: proven is %v", body, got)
		}
	}
}

// A guard keeps a script valid, and its lines where they are.
func FuzzGuard(f *testing.F) {
	for _, body := range append(provenScripts, unprovenScripts[:len(unprovenScripts)-1]...) {
		f.Add(body)
	}
	f.Add("local s = 'return redis.call(1)' -- return\r\nreturn--[[\n]]redis.call(s, ...) -- end")
	f.Fuzz(func(t *testing.T, body string) {
		a := analyse(body)
		for _, rule := range []guardRule{{HashTag: "{}"}, {Refuse: true, Keyless: true}, {Several: true, OnlySearches: true},
			{HashTag: "{}", Several: true, Spread: spreadCode([]string{"a\n", "bcd"}), Routes: Routes(map[string]bool{"": true})}} {
			if !a.parsed || len(body) > maxAnalysed/2 {
				return
			}
			got := guarded(body, a, rule, "")
			if added := strings.Count(strings.TrimSuffix(got, "\nend)"), "\n") - strings.Count(body, "\n"); added > 0 {
				t.Errorf("%q has %d more lines", got, added)
			}
			if !analyse(got).parsed {
				t.Errorf("%q is invalid", got)
			}
		}
	})
}
