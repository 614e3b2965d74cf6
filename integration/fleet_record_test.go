package integration

import (
	"fmt"
	"strings"
	"testing"

	"ringmain/internal/state/record"
)

// outages drains server b of a fleet while clients write.
type outages struct {
	*fleet
	t    *testing.T
	keys []string // of b
}

func (o *outages) logged(text string) (n int) {
	for _, r := range o.proxies {
		n += strings.Count(r.log.String(), text)
	}
	return n
}

func (o *outages) expect(w *wire, want string, args ...string) {
	o.t.Helper()
	if got := w.do(args...); !strings.Contains(got, want) || strings.Contains(got, "__ringmain") {
		o.t.Errorf("%q: %q, want %q", args, got, want)
	}
}

// change runs a command for b, and waits until all proxies serve its keys in the wanted state.
func (o *outages) change(command, state string) {
	newOperator(o.t, o.proxies[1]).submit(command, "b")
	probe := []string{"MGET"} // at the same places as the keys, which a read would record
	for _, key := range o.keys {
		probe = append(probe, "{"+key+"}probe")
	}
	for _, r := range o.proxies {
		w := dial(o.t, r.Addr())
		eventually(o.t, "b is "+state, func() bool {
			return r.poolState(o.t).Servers[1].State == state && w.do(probe...)[0] == '*'
		})
	}
}

// play gives all keys a value, and calls during while b is out and after when it is back.
func (o *outages) play(during, after func()) {
	o.t.Helper()
	o.serves(o.t, "all keys are written")
	o.change("drain", "rerouted")
	during()
	o.change("undrain", "up")
	after()
}

func (o *outages) expectReason(reason string) {
	o.t.Helper()
	if o.logged(`reason="`+reason) == 0 {
		o.t.Error("the log does not say:", reason)
	}
}

func TestServerOfAFleetOnlyLosesTheKeysThatWereUsedWhileItWasOut(t *testing.T) {
	t.Parallel()
	o := &outages{fleet: newFleet(t, forgetting), t: t}
	member, follower := dial(t, o.proxies[0].Addr()), dial(t, o.proxies[2].Addr())
	keys, err := o.servers[1].Client().Keys(t.Context(), "key*").Result()
	if succeed(t, err); len(keys) < 9 {
		t.Fatalf("server b only has the keys %q", keys)
	}
	o.keys = keys

	o.play(func() {
		o.expect(member, "+OK", "SET", keys[0], "new")
		o.expect(follower, ":0", "DEL", keys[1], keys[2])
		o.expect(follower, ":0", "EVAL", "return redis.call('DEL', KEYS[1])", "1", keys[3])
		o.expect(member, ":1", "RPUSH", keys[4], "x")
		o.expect(follower, "x", "BLPOP", keys[4], "1")
		visible := fleetKeys - len(keys) + 1
		o.expect(follower, fmt.Sprintf(":%d\r\n", visible), "DBSIZE")
		o.expect(member, "$-1", "GET", keys[5])
		o.expect(follower, "$-1", "EVAL_RO", "return redis.call('GET', KEYS[1])", "1", keys[6])
		o.expect(follower, fmt.Sprintf("db0:keys=%d,", visible), "INFO", "keyspace")
		o.expect(follower, "key", "RANDOMKEY")
	}, func() {
		o.expect(follower, "new", "GET", keys[0])
		o.expect(follower, ":0\r\n", append([]string{"EXISTS"}, keys[1:7]...)...)
		o.expect(member, fmt.Sprintf(":%d\r\n", len(keys)-6), append([]string{"EXISTS"}, keys...)...)
	})

	o.play(func() { o.expect(follower, fmt.Sprintf("*%d\r\n", fleetKeys-len(keys)), "KEYS", "*") }, func() {
		o.expect(member, ":0\r\n", append([]string{"EXISTS"}, keys...)...)
		o.expectReason(record.Searched)
	})

	o.play(func() { o.expect(follower, "+OK", "FLUSHALL") }, func() {
		o.expect(member, ":0\r\n", "DBSIZE")
		o.expectReason(record.Flushed)
	})

	for _, s := range o.servers {
		onRedis(t, s, "0", "ACL SETUSER "+firstAccount+" -hsetnx")
	}
	o.play(func() { o.expect(member, ":0", "DEL", keys[0]) }, func() {
		o.expect(follower, "$-1", "GET", keys[0])
		o.expectReason(record.Refused)
	})
}
