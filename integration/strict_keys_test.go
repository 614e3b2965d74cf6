package integration

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"ringmain/internal/config"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// keysConfig returns a configuration with one pool of these servers, or of embedded ones. more has further settings of the pool.
func keysConfig(list []*redistest.Server, more string) string {
	nodes := "embedded: 3"
	if len(list) > 0 {
		nodes = "nodes: ["
		for i, s := range list {
			nodes += fmt.Sprintf("{name: %s, address: '%s'},", nodeName(i), s.Addr())
		}
		nodes += "]"
	}
	return "listeners: ['127.0.0.1:0']\nloops: 2\nadmin: {address: '127.0.0.1:0'}\npools:\n  main: {" + nodes + ", " + more + "}\n"
}

const (
	errNonLocal  = "ERR Script attempted to access a non local key in a cluster node"
	errCrossSlot = "-CROSSSLOT Keys in request don't hash to the same slot\r\n"
	incrArgument = "return redis.call('incr', ARGV[1])"
	keysLibrary  = `#!lua name=keys
redis.register_function('incr', function(keys, args)
  return redis.call('incr', args[1])
end)
redis.register_function{function_name='peek', flags={'no-writes'}, callback=function(keys, args) return redis.call(args[1], args[2]) end}`
	provenLibrary = `#!lua name=proven
local calls = 0
redis.register_function('calls', function(keys) calls = calls + 1 redis.call('get', keys[1]) return calls end)`
)

// The first node of the cluster has the keys b and f, in different slots, and lacks a.
func TestStrictKeysRefusesWhatARedisClusterRefuses(t *testing.T) {
	tier.Needs(t, tier.Newer)
	cluster := startNodes(t, 3, 0)
	requests := [][]string{
		{"RENAME", "b", "f"}, {"SUNIONSTORE", "{b}1", "b", "{b}2"}, {"MSETNX", "b", "1", "f", "2"}, {"BLPOP", "b", "f", "0"},
		{"ZUNION", "2", "b", "f"}, {"XREAD", "STREAMS", "b", "f", "0", "0"}, {"SORT", "b", "STORE", "f"}, {"SORT", "b", "BY", "w*"},
		{"WATCH", "b", "f"}, {"EVAL", "return 1", "2", "b", "f"}, {"FCALL", "incr", "2", "b", "f"},
		{"MULTI"}, {"INCR", "b"}, {"INCR", "f"}, {"EXEC"},
		{"MULTI"}, {"INCR", "b"}, {"DEL", "b", "f"}, {"EXEC"},
		{"MULTI"}, {"INCR", "b"}, {"EVAL", incrArgument, "1", "b", "a"}, {"EVAL", incrArgument, "1", "b", "{b}x"}, {"EXEC"},
		{"EVAL", incrArgument, "1", "b", "a"}, {"EVAL", "#!lua\n\n" + incrArgument, "1", "b", "a"},
		{"EVAL_RO", "local call = redis.call\nreturn call('get', 'a')", "1", "b"},
		{"EVAL", "return {redis.pcall('del', 'a'), redis.pcall('del', '{b}x')}", "1", "b"},
		{"EVAL", "return {pcall(redis.call, 'get', 'a')}", "1", "b"},
		{"EVAL", "return {pcall(_G.redis.call, ARGV[1], 'a')}", "1", "b", "get"},
		{"SCRIPT", "LOAD", "\n" + incrArgument}, {"EVALSHA", "", "1", "b", "a"}, {"EVALSHA", "", "1", "b", "{b}y"},
		{"FUNCTION", "LOAD", "REPLACE", keysLibrary}, {"FCALL", "incr", "1", "b", "a"}, {"FCALL", "INCR", "1", "b", "{b}z"},
		{"FCALL_RO", "peek", "1", "b", "get", "a"}, {"FCALL_RO", "incr", "1", "b", "b"}, {"FCALL", "nosuch", "1", "b"},
		{"MULTI"}, {"FCALL", "incr", "1", "b", "a"}, {"FCALL", "incr", "1", "b", "b"}, {"EXEC"},
		{"MGET", "b", "{b}x", "{b}y", "{b}z"}, {"DEL", "b", "{b}x", "{b}y", "{b}z"},
	}
	// The wording of these errors depends on the version of the server.
	wording := regexp.MustCompile(`(\$\d+\r\nERR )?(Script a|A)ttempted| when keys formed [^.]*`)
	var want []string
	for i, addr := range []string{
		cluster.nodes[0].Addr(),
		startFrom(t, keysConfig(startRedis(t, 1), "strict_keys: true")).Addr(),
		startFrom(t, keysConfig(startRedis(t, 3), "strict_keys: true")).Addr(),
		startFrom(t, "listeners: ['127.0.0.1:0']\npools: {main: {discovery: cluster, strict_keys: true, nodes: ['"+cluster.nodes[0].Addr()+"']}}").Addr(),
	} {
		w, digest := dial(t, addr), ""
		for k, args := range requests {
			if args[0] == "EVALSHA" {
				args[1] = digest
			}
			got := wording.ReplaceAllString(w.do(args...), "")
			if args[0] == "SCRIPT" {
				digest = strings.Fields(got)[1]
			}
			if i == 0 {
				want = append(want, got)
			}
			expect(t, fmt.Sprintf("Ringmain %d, request %d, %q", i, k, args), got, want[k])
		}
	}
}

func TestStrictKeysInScriptsAndTransactions(t *testing.T) {
	tier.Needs(t, tier.Newer)
	list := startRedis(t, 1)
	config := keysConfig(list, "strict_keys: true, hash_tag: '<>'")
	w := dial(t, startFrom(t, config).Addr())
	refused := func(text string, args ...string) {
		t.Helper()
		if got := w.do(args...); !strings.Contains(got, text) {
			t.Errorf("%.100q: %q, want %q", args, got, text)
		}
	}
	expect(t, "MSET", w.do("MSET", "a", "1", "b", "2"), "+OK\r\n")
	expect(t, "DEL", w.do("DEL", "a", "b"), ":2\r\n")
	expect(t, "the pool's tag", w.do("EVAL", incrArgument, "1", "<a>", "<a>x"), ":1\r\n")
	refused(errNonLocal, "EVAL", incrArgument, "1", "{a}", "{a}x")
	refused(errNonLocal, "EVAL", "return (rawget(_G, 'server') or redis).call('incr', 'b')", "1", "a")
	refused(errNonLocal, "EVAL", "return getfenv(0)._G.redis.call('incr', 'b')", "1", "a")
	refused("attempt to index", "EVAL", "return getmetatable(redis).__index.call('incr', 'b')", "1", "a")
	refused(errNonLocal, "EVAL", incrArgument+strings.Repeat(" ", 2<<20), "1", "a", "b")
	refused("BY option of SORT denied in Cluster mode", "EVAL", "return redis.call('sort', KEYS[1], 'by', '*<a>')", "1", "a")
	expect(t, "SORT", w.do("SORT", "a", "BY", "<a>*", "GET", "#"), "*0\r\n")
	refused("declares no keys", "EVAL", incrArgument, "0", "a")
	refused("cannot compile code", "EVAL", "return loadstring(ARGV[1])()", "1", "a", incrArgument)

	w.do("WATCH", "a")
	expect(t, "WATCH", w.do("WATCH", "b"), errCrossSlot)
	w.do("MULTI")
	w.do("INCR", "b")
	expect(t, "EXEC", w.do("EXEC"), errCrossSlot)

	w.do("FUNCTION", "LOAD", provenLibrary)
	w.do("FCALL", "calls", "1", "a")
	expect(t, "a function that needs no guard", w.do("FCALL", "calls", "1", "a"), ":2\r\n")

	// Another proxy cannot check a script that only the server has.
	digest := digestOf(t, list[0].Addr(), incrArgument)
	w = dial(t, startFrom(t, config).Addr())
	refused("-NOSCRIPT", "EVALSHA", digest, "1", "a", "b")
	expect(t, "SCRIPT EXISTS", w.do("SCRIPT", "EXISTS", digest), "*1\r\n:0\r\n")
	w.do("SCRIPT", "LOAD", incrArgument)
	expect(t, "SCRIPT EXISTS", w.do("SCRIPT", "EXISTS", digest), "*1\r\n:1\r\n")
	refused(errNonLocal, "EVALSHA", digest, "1", "a", "b")
	expect(t, "the keys", w.do("KEYS", "*"), array("<a>x"))
}

func TestStrictKeysWithRoutesAccountsAndEmbeddedServers(t *testing.T) {
	tier.Needs(t, tier.Newer)
	r := startFrom(t, keysConfig(nil, "strict_keys: true")+"  other: {embedded: 1}\nroutes: [{prefix: 'other:', pool: other}, {prefix: '', pool: main}]\n"+
		"users: [{name: default, password: secret-one, access: admin}, {name: shop, password: secret-two, access: write, key_prefix: '{shop}:'}]")
	w := dial(t, r.Addr())
	w.do("AUTH", "secret-one")
	expect(t, "the same tag", w.do("EVAL", incrArgument, "1", "a", "{a}x"), ":1\r\n")
	expect(t, "an unknown command", w.do("EVAL", "redis.pcall('nosuch') return 1", "1", "a"), ":1\r\n")
	expect(t, "many arguments", w.do("EVAL", "local t = {} for i = 1, 5000 do t[i] = '{a}' .. i end return redis.call('del', unpack(t))", "1", "a"), ":0\r\n")
	for _, key := range []string{"b", "other:{a}"} {
		if got := w.do("EVAL", incrArgument, "1", "a", key); !strings.Contains(got, errNonLocal) {
			t.Errorf("%s: %q", key, got)
		}
	}
	expect(t, "a pool without strict_keys", w.do("EVAL", incrArgument, "1", "other:a", "other:b"), ":1\r\n")
	expect(t, "a pool without strict_keys", w.do("RENAME", "other:b", "other:c"), "+OK\r\n")
	w.do("AUTH", "shop", "secret-two")
	expect(t, "keys with the hash tag of the prefix", w.do("MSETNX", "a", "1", "b", "2"), ":1\r\n")
}

// Each script uses a key with another hash tag, so it runs with a guard that reports this.
func TestReportedScriptsReplyAsInRedis(t *testing.T) {
	tier.Long(t)
	tier.Needs(t, tier.Newer)
	const use = "redis.call('exists', ARGV[1]) "
	bodies := []string{
		use, use + "return nil", use + "return false", use + "return true", use + "return 3.7, 2", use + "return {1, {2, 'x'}, nil, 3}",
		use + "return {ok='fine'}", use + "return redis.error_reply('MY own')", use + "return {...}", use + "return 1 -- comment",
		use + "redis.setresp(3) return false", use + "redis.setresp(3) return redis.call('hgetall', ARGV[1])", use + "return {double=1.5}",
		use + "return string.rep('x', 3000000)", use + "return redis.pcall('incr')", use + "return {pcall(redis.call, 'incr')}",
		use + "\n\nreturn redis.call('incr')", use + "local call = redis.call\nlocal function f()\nreturn call('nosuch')\nend\nf()",
		use + "\nlocal n = redis.call('set', ARGV[1], {})", use + "\nerror('mine')", use + "\nreturn used", use + "\nredis.x = 1",
		use + "\nreturn redis.nosuch()", use + "end", use + "goto x ::x::", "#!lua flags=no-writes\n" + use + "\nreturn redis.call('del', ARGV[1])",
		use + "return loadstring('return 7')()", use + "return {{ok='x'}, 1}",
	}
	r, reference := startFrom(t, keysConfig(startRedis(t, 1), "")), startRedis(t, 1)[0]
	for _, protocol := range []string{"2", "3"} {
		got, want := dial(t, r.Addr()), dial(t, reference.Addr())
		got.do("HELLO", protocol)
		want.do("HELLO", protocol)
		for _, body := range bodies {
			digest := strings.Fields(want.do("SCRIPT", "LOAD", body))[1]
			eval := []string{"EVAL", body, "1", "a", "b"}
			for _, args := range [][]string{
				eval, {"SCRIPT", "EXISTS", digest}, {"EVALSHA", digest, "1", "a", "b"}, {"EVAL_RO", body, "0", "b"},
				{"MULTI"}, eval, {"EVALSHA", digest, "1", "a", "b"}, {"EXEC"},
			} {
				expect(t, fmt.Sprintf("%s of %q", args[0], body), got.do(args...), want.do(args...))
			}
		}
	}
	if !r.log.contains("level=WARN", "script=", "exists *") {
		t.Error("no script was reported")
	}
}

func TestMixedKeysAreCountedLoggedOnceAndShownUntilAReloadRefusesThem(t *testing.T) {
	tier.Needs(t, tier.Race)
	list := startRedis(t, 1)
	_, _ = list[0].Do("ACL", "SETUSER", "default", "-script|show") // Valkey would show Ringmain the unseen script; Redis lacks the command
	r := startReloadable(t, keysConfig(list, ""))
	unseen := digestOf(t, list[0].Addr(), "return 'unseen'")
	var w *wire
	for range 3 {
		w = dial(t, r.Addr())
		for _, args := range [][]string{
			{"SUNION", "a", "b"}, {"SORT", "a", "GET", "w*"}, {"MULTI"}, {"GET", "a"}, {"GET", "b"}, {"TTL", "c"}, {"EXEC"},
			{"EVAL", incrArgument, "1", "a", "n"}, {"EVAL", "return 2", "2", "a", "b"}, {"EVAL", "return redis.call('dbsize')", "0"},
			// These are not counted.
			{"MGET", "a", "b"}, {"SUNION", "a", "{a}x"}, {"EVAL", incrArgument, "1", "a", "{a}n"}, {"EVALSHA", unseen, "1", "a"},
			{"EVAL", "return redis.call('get', '{' .. KEYS[1] .. '}x')", "1", "a"}, {"WATCH", "a"}, {"MULTI"}, {"GET", "{a}y"}, {"EXEC"},
			{"FUNCTION", "LOAD", "REPLACE", keysLibrary}, {"FUNCTION", "LOAD", "REPLACE", provenLibrary}, {"FCALL", "calls", "1", "a"}, {"FCALL", "incr", "1", "a", "n"},
		} {
			if got := w.do(args...); got[0] == '-' {
				t.Errorf("%q: %q", args, got)
			}
		}
	}
	eventually(t, "a warning about the function", func() bool { return r.log.contains("level=WARN", "function=incr") })
	if n := strings.Count(r.log.String(), "keys that are used together"); n != 6 || r.log.contains("function=calls") {
		t.Errorf("%d warnings, want one for each of 6 commands and scripts", n)
	}
	_, metrics := r.get(t, "/metrics")
	_, plan := r.get(t, "/api/reload")
	for _, want := range []string{
		`mixed_keys_total{kind="command"} 6`, `mixed_keys_total{kind="transaction"} 3`, `mixed_keys_total{kind="script"} 9`,
		`"kind":"command","name":"sunion","detail":"uses \"a\" with \"b\"","count":3`, `"kind":"transaction","name":"get"`,
		digestOf(t, r.Addr(), incrArgument) + `","detail":"calls \"incr n\"`, unseen + `","detail":"Ringmain has not seen`,
	} {
		if !strings.Contains(metrics+plan, want) {
			t.Errorf("neither the metrics nor the plan have %s: %s", want, plan)
		}
	}
	r.text = keysConfig(list, "strict_keys: true")
	r.apply(false)
	expect(t, "SUNION", w.do("SUNION", "a", "b"), errCrossSlot)
	if got := w.do("EVAL", incrArgument, "1", "a", "n"); !strings.Contains(got, errNonLocal) {
		t.Errorf("EVAL: %q", got)
	}
}

func TestPlanNamesNoKeysIfClientsNeedALogin(t *testing.T) {
	r := startReloadable(t, keysConfig(nil, "")+"users: [{name: default, password: secret-one, access: write}]")
	w := dial(t, r.Addr())
	w.do("AUTH", "secret-one")
	w.do("SUNION", "private", "b")
	if _, plan := r.get(t, "/api/reload"); !strings.Contains(plan, "sunion") || strings.Contains(plan, "private") {
		t.Error(plan)
	}
}

func TestGuardedScriptsWorkOnServersThatRefuseSCRIPT(t *testing.T) {
	digest := digestOf(t, startRedis(t, 1)[0].Addr(), incrArgument)
	w := dial(t, startFrom(t, keysConfig(startRedis(t, 1, "rename-command", "SCRIPT SECRET"), "")).Addr())
	expect(t, "EVAL", w.do("EVAL", incrArgument, "1", "a", "a"), ":1\r\n")
	expect(t, "EVALSHA", w.do("EVALSHA", digest, "1", "a", "a"), ":2\r\n")
}

func TestScriptOnTest1AndTest2LearnsWhetherKeysAreSpread(t *testing.T) {
	w := dial(t, start(t, nil).Addr())
	three := dial(t, start(t, servers(startRedis(t, 3)...)).Addr())
	expect(t, "a command", three.do("SUNION", "test1", "test2"), "*0\r\n")
	expect(t, "other keys", three.do("EVAL", "return 1", "3", "test1", "test2", "test1"), ":1\r\n")
	for _, w := range []*wire{w, three} {
		for _, name := range []string{"EVAL", "EVAL_RO", "EVALSHA"} {
			expect(t, name, w.do(name, "return 1", "2", "test1", "test2"), errCrossSlot)
		}
		w.do("MULTI")
		expect(t, "within MULTI", w.do("EVAL", "return 1", "2", "test2", "test1"), errCrossSlot)
	}
	one := dial(t, start(t, servers(startRedis(t, 1)...)).Addr())
	expect(t, "one server", one.do("EVAL", "return 1", "2", "test1", "test2"), ":1\r\n")
}

// BullMQ's scripts build most of their keys, all with the hash tag of the queue.
func TestBullMQRunsItsJobsWithMixedKeysRefused(t *testing.T) {
	list := startRedis(t, 3)
	target := clientTarget{inside: startFrom(t, keysConfig(list, "strict_keys: true")), nodes: list, sharded: true}
	target.try(t, node("bullmq.js", "tags")(t), []string{"work", "flow"})
}

// A client only loads its own script, and knows nothing of the guarded form that the server has lost.
func TestGuardedScriptWorksWhenItIsLoadedAgainAfterAFlushElsewhere(t *testing.T) {
	list := startRedis(t, 1)
	r, server := startFrom(t, keysConfig(list, "")), dial(t, list[0].Addr())
	clients := []*wire{dial(t, r.Addr()), dial(t, r.Addr()), dial(t, r.Addr())}
	var call []string
	for range 3 {
		server.do("SCRIPT", "FLUSH")
		call = []string{"EVALSHA", digestOf(t, r.Addr(), incrArgument), "1", "a", "a"}
		for _, w := range clients {
			server.do("DEL", "a")
			expect(t, "EVALSHA after SCRIPT LOAD", w.do(call...), ":1\r\n")
		}
	}
	server.do("SCRIPT", "FLUSH")
	server.do("SCRIPT", "LOAD", incrArgument)
	var got string
	for range 2 { // the first attempt shows that the server has been flushed
		clients[0].do("MULTI")
		clients[0].do(call...)
		got = clients[0].do("EXEC")
	}
	expect(t, "EVALSHA in a transaction", got, "*1\r\n:2\r\n")
}

func TestUndeclaredKeyUsedInAnOutageIsNotOldWhenItsOwnerReturns(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	incr := []string{"EVAL", incrArgument, "1", "{x}", "{x}n"}
	function := []string{"FCALL", "incr", "1", "{x}", "{x}n"}
	get := []string{"EVAL", "return redis.call('get', ARGV[1])", "1", "{x}", "{x}n"}
	declared := []string{"EVAL", "return redis.call('incr', KEYS[1])", "1", "{x}m"}
	for name, c := range map[string]struct {
		requests [][]string
		strict   bool
		emptied  bool
	}{
		"script":              {[][]string{incr}, true, true},
		"transaction":         {[][]string{{"MULTI"}, incr, {"EXEC"}}, true, true},
		"function":            {[][]string{function}, true, true},
		"script that reads":   {[][]string{get}, true, true},
		"function that reads": {[][]string{{"FCALL", "peek", "1", "{x}", "get", "{x}n"}}, true, true},
		"declared keys":       {[][]string{declared}, true, false},

		"script without strict_keys":              {[][]string{incr}, false, true},
		"transaction without strict_keys":         {[][]string{{"MULTI"}, incr, {"EXEC"}}, false, true},
		"function without strict_keys":            {[][]string{function}, false, true},
		"script that reads without strict_keys":   {[][]string{get}, false, true},
		"function that reads without strict_keys": {[][]string{{"FCALL_RO", "peek", "1", "{x}", "get", "{x}n"}}, false, true},
		"declared keys without strict_keys":       {[][]string{declared}, false, false},
	} {
		t.Run(name, func(t *testing.T) {
			a := newOutageTest(t, func(cfg *config.Config) { mainPool(cfg).StrictKeys = c.strict })
			w := dial(t, a.proxy.Addr())
			eventually(t, "all servers have the library", answers(t, a.proxy.Addr(), "$4\r\nkeys\r\n", "FUNCTION", "LOAD", "REPLACE", keysLibrary))
			expect(t, "SET", w.do("SET", "{x}n", "7"), "+OK\r\n")
			a.pause()
			for _, args := range c.requests {
				if got := w.do(args...); got[0] == '-' {
					t.Fatalf("%q: %q", args, got)
				}
			}
			a.resume()
			if !c.emptied {
				expect(t, "GET", w.do("GET", "{x}n"), "$1\r\n7\r\n")
				return
			}
			if got := w.do("GET", "{x}n"); got == "$1\r\n7\r\n" {
				t.Fatal("the old value has returned")
			}
			eventually(t, "the log has the reason", func() bool { return a.proxy.log.contains("undeclared keys in the meantime") })
		})
	}
}
