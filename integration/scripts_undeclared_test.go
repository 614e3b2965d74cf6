package integration

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"ringmain/internal/config"
)

const (
	setsArgument = `return redis.call('SET', ARGV[1], 'new')`
	acceptsKeys  = "accept: [undeclared_keys]\n"
)

func expectUndeclared(t *testing.T, what, reply string) {
	t.Helper()
	if advice, _, _ := strings.Cut(config.HowToAccept(config.UndeclaredKeys), " ("); reply[0] != '-' || !strings.Contains(reply, advice) {
		t.Errorf("%s gets %q", what, reply)
	}
}

func TestUndeclaredKeyThatMayBeElsewhereIsRefusedUntilAccepted(t *testing.T) {
	t.Parallel()
	s := startRedis(t, 2)
	text := twoLoopsWithAdmin + fmt.Sprintf("pools: {main: {nodes: [%s, %s]}}\n", s[0].Addr(), s[1].Addr())
	r := startReloadable(t, text)
	w := dial(t, r.addr)
	w.do("FUNCTION", "LOAD", "#!lua name=l\nredis.register_function('f', function(_, ARGV) "+setsArgument+" end)")
	neighbour := "b" // on the server of a, but only by luck
	for i := 0; w.do("EVAL", "return 1", "2", "a", neighbour) != ":1\r\n"; i++ {
		neighbour = fmt.Sprint("b", i)
	}
	calls := map[string][]string{
		"a script": {"EVAL", setsArgument, "1", "a"}, "a function": {"FCALL", "f", "1", "a"},
		"a script with two tags": {"EVAL", setsArgument, "2", "a", neighbour}, "a function with two tags": {"FCALL", "f", "2", "a", neighbour},
	}
	for what, call := range calls {
		expectUndeclared(t, what, w.do(append(call, "other")...))
		expect(t, what, w.do(append(call, "{"+call[len(call)-1]+"}:more")...), "+OK\r\n")
	}
	for _, server := range s {
		expect(t, "the undeclared key", dial(t, server.Addr()).do("EXISTS", "other"), ":0\r\n")
	}
	r.force(text + acceptsKeys)
	for what, call := range calls {
		expect(t, what, w.do(append(call, "other")...), "+OK\r\n")
	}
}

func TestPoolOfOneServerOnlyRefusesTheUndeclaredKeysOfOtherPools(t *testing.T) {
	t.Parallel()
	s := startRedis(t, 2)
	w := dial(t, startFrom(t, twoLoopsWithAdmin+fmt.Sprintf("pools: {main: {nodes: [%s]}, jobs: {nodes: [%s]}}\n", s[0].Addr(), s[1].Addr())+
		"routes: [{pool: main}, {prefix: 'rq:', pool: jobs}]\n").addr)
	const deletes = `return redis.call('DEL', unpack(ARGV))`
	w.do("FUNCTION", "LOAD", "#!lua name=l\nredis.register_function('f', function(_, ARGV) "+deletes+" end)")
	for what, call := range map[string][]string{
		"a script": {"EVAL", deletes, "1", "a"}, "a script without keys": {"EVAL", deletes, "0"}, "a function": {"FCALL", "f", "1", "a"},
		"a script that reflects": {"EVAL", `return _G.redis.call('DEL', unpack(ARGV))`, "1", "a"},
	} {
		w.do("MSET", "b", "1", "c", "1")
		expectUndeclared(t, what, w.do(append(call, "b", "rq:a")...))
		expect(t, what, w.do(append(call, "b", "c")...), ":2\r\n")
	}
}

func TestProxyThatLacksAScriptOnlyCallsItIfItKeepsToItsKeys(t *testing.T) {
	t.Parallel()
	s := servers(startRedis(t, 2)...)
	loader, caller := dial(t, start(t, s).addr), dial(t, start(t, s).addr)
	load := func(script string) string { return strings.Fields(loader.do("SCRIPT", "LOAD", script))[1] }
	safe, unsafe := load(`return redis.call('SET', KEYS[1], 'new')`), load(setsArgument)
	expect(t, "SCRIPT EXISTS", caller.do("SCRIPT", "EXISTS", safe, unsafe), "*2\r\n:1\r\n:0\r\n")
	expect(t, "the safe script", caller.do("EVALSHA", safe, "1", "a"), "+OK\r\n")
	if reply := caller.do("EVALSHA", unsafe, "1", "a", "other"); !strings.HasPrefix(reply, "-NOSCRIPT") {
		t.Errorf("the other script gets %q", reply)
	}
}

func TestSearchThatCouldMissTaggedKeysIsRefusedUntilAccepted(t *testing.T) {
	t.Parallel()
	s := startRedis(t, 2)
	text := twoLoopsWithAdmin + fmt.Sprintf("pools: {main: {spread: ['cache:'], nodes: [%s, %s]}}\n", s[0].Addr(), s[1].Addr())
	r := startReloadable(t, text)
	w := dial(t, r.addr)
	queues := func(pattern string) string {
		defer w.do("DISCARD")
		w.do("MULTI")
		return w.do("KEYS", pattern)
	}
	expectUndeclared(t, "a prefix", queues("limit:*"))
	expectUndeclared(t, "a script", w.do("EVAL", countMatches, "1", "limit:a", "limit:*"))
	expect(t, "a hash tag", queues("limit:{a}*"), "+QUEUED\r\n")
	r.force(text + acceptsKeys)
	expect(t, "a prefix", queues("limit:*"), "+QUEUED\r\n")
	expect(t, "a script", w.do("EVAL", countMatches, "1", "limit:a", "limit:*"), ":0\r\n")
}

// acceptUndeclared reloads the proxy with acceptsKeys.
func (d *deployed) acceptUndeclared() {
	d.t.Helper()
	if strings.Contains(d.head, acceptsKeys) {
		return
	}
	text, err := os.ReadFile(d.file)
	succeed(d.t, err)
	d.head = acceptsKeys + d.head
	succeed(d.t, os.WriteFile(d.file, append([]byte(acceptsKeys), text...), 0o600))
	d.must("reload")
}
