package integration

import (
	"fmt"
	"strings"
	"testing"

	"ringmain/internal/pools/record"
)

// Server b is out three times, while clients write through a member and a follower.
func TestServerOfAFleetOnlyLosesTheKeysThatWereWrittenWhileItWasOut(t *testing.T) {
	t.Parallel()
	f := newFleet(t)
	member, follower, operator := dial(t, f.proxies[0].Addr()), dial(t, f.proxies[2].Addr()), newOperator(t, f.proxies[1])
	found, err := f.servers[1].Client().Keys(t.Context(), "key*").Result()
	if succeed(t, err); len(found) < 7 {
		t.Fatalf("server b only has the keys %q", found)
	}
	expect := func(w *wire, want string, args ...string) {
		t.Helper()
		if got := w.do(args...); !strings.Contains(got, want) || strings.Contains(got, "__ringmain") {
			t.Errorf("%q: %q, want %q", args, got, want)
		}
	}
	change := func(command, state string) {
		t.Helper()
		operator.must(command, "b")
		for _, r := range f.proxies {
			eventually(t, "b is "+state, func() bool {
				return r.poolState(t).Servers[1].State == state && dial(t, r.Addr()).do("MGET", found[0], found[1], found[2])[0] == '*'
			})
		}
	}
	logged := func(reason string) {
		t.Helper()
		if log := f.proxies[0].log.String() + f.proxies[1].log.String(); !strings.Contains(log, `reason="`+reason) {
			t.Errorf("the log does not say %q", reason)
		}
	}

	change("drain", "rerouted")
	expect(member, "+OK", "SET", found[0], "new")
	expect(follower, ":0", "DEL", found[1], found[2])
	expect(follower, ":0", "EVAL", "return redis.call('DEL', KEYS[1])", "1", found[3])
	expect(member, ":1", "RPUSH", found[4], "x")
	expect(follower, "x", "BLPOP", found[4], "0")
	visible := fleetKeys - len(found) + 1
	expect(follower, fmt.Sprintf(":%d\r\n", visible), "DBSIZE")
	expect(follower, fmt.Sprintf("*%d\r\n", visible), "KEYS", "*")
	expect(follower, fmt.Sprintf("db0:keys=%d,", visible), "INFO", "keyspace")
	expect(follower, "key", "RANDOMKEY")
	change("undrain", "up")
	expect(follower, ":0\r\n", append([]string{"EXISTS"}, found[:5]...)...)
	expect(member, fmt.Sprintf(":%d\r\n", len(found)-5), append([]string{"EXISTS"}, found...)...)

	change("drain", "rerouted")
	expect(follower, "+OK", "FLUSHALL")
	change("undrain", "up")
	expect(member, ":0\r\n", "DBSIZE")
	logged(record.Flushed)

	expect(member, "+OK", "SET", found[0], "old")
	change("drain", "rerouted")
	for _, s := range f.servers {
		onRedis(t, s, "0", "ACL SETUSER "+firstAccount+" -hsetnx")
	}
	expect(member, ":0", "DEL", found[0])
	change("undrain", "up")
	expect(follower, "$-1", "GET", found[0])
	logged(record.Refused)
}
