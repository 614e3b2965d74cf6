package integration

import (
	"crypto/sha1"
	"fmt"
	"strings"
	"testing"

	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// onEach executes a command on each server.
func onEach(t *testing.T, list []*redistest.Server, args ...any) {
	t.Helper()
	for _, s := range list {
		_, err := s.Do(args...)
		succeed(t, err)
	}
}

// failingScript counts its runs in its key, if it has one and may write. Then it returns or raises the error ARGV[1].
const failingScript = `if KEYS[1] then redis.pcall('INCR', KEYS[1]) end if ARGV[2] == 'raise' then error({err = ARGV[1]}) end return {err = ARGV[1]}`

const failingLibrary = "#!lua name=failing\nlocal function f(KEYS, ARGV) " + failingScript + " end redis.register_function('fails', f) " +
	"redis.register_function{function_name = 'fails_ro', callback = f, flags = {'no-writes'}}"

// compareOwnErrors lets scripts fail with the texts of servers' errors, and compares replies and runs with a single Redis.
// inMulti is set if the servers permit transactions.
func compareOwnErrors(t *testing.T, proxy *ringmain, other string, inMulti bool) {
	t.Helper()
	client, single := dial(t, proxy.Addr()), dial(t, redistest.Start(t).Addr())
	compare := func(args ...string) {
		t.Helper()
		expect(t, strings.Join(args, " "), client.do(args...), single.do(args...))
	}
	compare("FUNCTION", "LOAD", "REPLACE", failingLibrary)
	compare("SCRIPT", "LOAD", failingScript)
	compare("SET", "n", "0")
	digest := fmt.Sprintf("%x", sha1.Sum([]byte(failingScript)))
	calls := [][]string{
		{"EVAL", failingScript, "1", "n"}, {"EVAL", "#!lua\n" + failingScript, "1", "n"}, {"EVALSHA", digest, "1", "n"}, {"FCALL", "fails", "1", "n"},
		{"EVAL_RO", failingScript, "1", "n"}, {"EVALSHA_RO", digest, "1", "n"}, {"FCALL_RO", "fails_ro", "1", "n"}, {"EVAL", failingScript, "0"},
	}
	for _, protocol := range []string{"2", "3"} {
		client.do("HELLO", protocol)
		single.do("HELLO", protocol)
		for _, text := range []string{
			"MOVED 3432 " + other, "ASK 3432 " + other, "TRYAGAIN Multiple keys request during rehashing of slot", "CLUSTERDOWN The cluster is down",
			"CROSSSLOT Keys in request don't hash to the same slot", "NOSCRIPT No matching script. Please use EVAL.", "OOM command not allowed",
			"READONLY You can't write against a read only replica.", "EXECABORT Transaction discarded because of: NOPERM", "LOADING now", "BUSY now",
		} {
			for _, call := range calls {
				compare(append(call, text, "return")...)
				compare(append(call, text, "raise")...)
			}
			if inMulti {
				compare("MULTI")
				compare(append(calls[0], text, "return")...)
				compare("EXEC")
			}
			compare("GET", "n")
		}
	}
}

func TestScriptsRunOnceAndReturnTheirOwnErrors(t *testing.T) {
	tier.Long(t)
	tier.Needs(t, tier.Newer)
	t.Parallel()
	t.Run("plain", func(t *testing.T) {
		list := startRedis(t, 2)
		compareOwnErrors(t, start(t, servers(list...)), list[1].Addr(), true)
	})
	t.Run("cluster", func(t *testing.T) {
		c := startNodes(t, 3, 0)
		proxy := start(t, servers(c.nodes[0]), inCluster)
		compareOwnErrors(t, proxy, c.nodes[1].Addr(), true)
		if info := dial(t, proxy.Addr()).do("INFO", "pools"); !strings.Contains(info, "redirects_moved=0") {
			t.Errorf("errors of scripts count as redirects: %s", info)
		}
		onEach(t, c.nodes, "ACL", "SETUSER", "default", "-multi")
		compareOwnErrors(t, proxy, c.nodes[1].Addr(), false)
	})
}

func TestScriptsFollowTheirKeys(t *testing.T) {
	tier.Needs(t, tier.Newer)
	t.Parallel()
	c := startNodes(t, 3, 0)
	for i, test := range []struct {
		name   string
		change []any
	}{
		{"ordinary nodes", []any{"PING"}},
		{"full nodes", []any{"CONFIG", "SET", "maxmemory", "1"}},
		{"no EXEC", []any{"ACL", "SETUSER", "default", "-exec"}},
		{"no MULTI", []any{"ACL", "SETUSER", "default", "-multi"}},
	} {
		t.Run(test.name, func(t *testing.T) {
			client, key := dial(t, start(t, servers(c.nodes[0]), inCluster).Addr()), fmt.Sprint("list", i)
			expect(t, "RPUSH", client.do("RPUSH", key, "1", "2", "3", "4", "5", "6", "7"), ":7\r\n")
			pops := func(when string, first int) { // LPOP needs no memory
				t.Helper()
				client.send(array("EVAL", "return redis.call('LPOP', KEYS[1])", "1", key) + array("LPOP", key))
				expect(t, when, strings.Join(client.replies(2), ""), fmt.Sprintf("$1\r\n%d\r\n$1\r\n%d\r\n", first, first+1))
			}
			m := c.beginMigration(t, key)
			m.move(t, key)
			onEach(t, c.nodes, test.change...)
			defer onEach(t, c.nodes, "CONFIG", "SET", "maxmemory", "0")
			defer onEach(t, c.nodes, "ACL", "SETUSER", "default", "+@all")
			pops("during the move", 1)
			pops("again", 3)
			m.finish(t)
			pops("after the move", 5)
			c.settled(t)
		})
	}
}

// A client that tracks keys uses the same connection for WATCH and for scripts.
func TestScriptsInAClusterLeaveKeysWatched(t *testing.T) {
	t.Parallel()
	proxy := start(t, servers(startNodes(t, 3, 0).nodes[0]), inCluster)
	client := dial(t, proxy.Addr())
	client.do("HELLO", "3")
	expect(t, "TRACKING", client.do("CLIENT", "TRACKING", "ON", "OPTIN"), "+OK\r\n")
	expect(t, "WATCH", client.do("WATCH", "k"), "+OK\r\n")
	expect(t, "EVAL", client.do("EVAL", "return 1", "1", "k"), ":1\r\n")
	expect(t, "SET", dial(t, proxy.Addr()).do("SET", "k", "v"), "+OK\r\n")
	client.send(array("MULTI") + array("DEL", "k") + array("EXEC"))
	expect(t, "transaction", strings.Join(client.replies(3), ""), "+OK\r\n+QUEUED\r\n_\r\n")
}
