package integration

import (
	"strings"
	"testing"

	"ringmain/internal/testkit/tier"
)

// A client looks for the key {x}k while the server hangs. The key must not come back.
func TestKeyThatWasSeenMissingInAnOutageStaysMissing(t *testing.T) {
	tier.Long(t)
	a := newOutageTest(t)
	client := dial(t, a.proxy.Addr())
	client.do("FUNCTION", "LOAD", "#!lua name=l\nredis.register_function{function_name='peek', "+
		"callback=function(_, args) return redis.call('GET', args[1]) end, flags={'no-writes'}}")
	for _, test := range []struct {
		commands string // the last one must not find the key
		empties  bool
	}{
		{"DBSIZE; RANDOMKEY; TTL {x}k", false},
		{"HELLO 3; CLIENT TRACKING ON OPTIN; CLIENT CACHING YES; GET {x}k", false},
		{"INFO keyspace; WATCH {x}k; MULTI; STRLEN {x}k; EXEC", false},
		{"EVAL_RO return(redis.call('GET',KEYS[1])) 1 {x}k", false},
		{"SCAN 0 MATCH *k", true},
		{"RPUSH {x}list k; SORT_RO {x}list BY nosort GET {x}*", true},
		{"EVAL_RO return(redis.call('GET',ARGV[1])) 1 {x} {x}k", true},
		{"FCALL_RO peek 1 {x} {x}k", true},
	} {
		expect(t, "MSET", client.do("MSET", "{x}k", "old", "{x}unused", "kept"), "+OK\r\n")
		a.pause()
		w := dial(t, a.proxy.Addr())
		for command := range strings.SplitSeq(test.commands, "; ") {
			if reply := w.do(strings.Fields(command)...); reply[0] == '-' || strings.Contains(reply, "\nold\r") {
				t.Errorf("%s: %q", command, reply)
			}
		}
		a.resume()
		want := "*2\r\n$-1\r\n$4\r\nkept\r\n"
		if test.empties {
			want = "*2\r\n$-1\r\n$-1\r\n"
		}
		expect(t, "after "+test.commands, client.do("MGET", "{x}k", "{x}unused"), want)
	}
}
