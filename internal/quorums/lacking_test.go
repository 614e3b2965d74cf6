package quorums

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"ringmain/internal/config"
	"ringmain/internal/consensus/lock"
	"ringmain/internal/consensus/voting"
	"ringmain/internal/redisconn"
)

func TestServerLacksALockThatItHasNotOrThatEndsEarly(t *testing.T) {
	held, free := lockCopy{"token", "g", time.Minute}, lockCopy{}
	rival, older, late := lockCopy{"other", "h", time.Hour}, lockCopy{"token", "g", time.Second}, lockCopy{"token", "g", time.Minute - inFlight}
	for _, c := range []struct {
		name, want string
		copies     []lockCopy
	}{
		{"on all servers", "[]", []lockCopy{held, late, held}},
		{"on a minority", "[]", []lockCopy{held, free, free}},
		{"split votes", "[]", []lockCopy{held, rival, free}},
		{"a free key", "[{0 g}]", []lockCopy{free, held, held}},
		{"a rival's vote", "[{0 g}]", []lockCopy{rival, held, held}},
		{"a missed extension", "[{2 g}]", []lockCopy{held, held, older}},
		{"an extension on a minority", "[]", []lockCopy{held, older, older}},
		{"five servers", "[{1 g} {3 g}]", []lockCopy{held, free, held, older, held}},
	} {
		if got := fmt.Sprint(gapsIn(c.copies)); got != c.want {
			t.Errorf("%s: the gaps are %s, want %s", c.name, got, c.want)
		}
	}
}

// storeLocks is a script that stores the locks lock:1 to lock:ARGV[1], with the grant ARGV[2].
var storeLocks = `for i = 1, ARGV[1] do
  redis.call('SET', 'lock:' .. i, 'token', 'PXAT', '4000000000000')
  redis.call('SET', '` + lock.CompanionOf("lock:") + `' .. i, ARGV[2] .. ' op')
end
return 1`

func TestLackingLocksAreCountedUntilTheLongestTTL(t *testing.T) {
	servers, addresses := startServers(t, durable...)
	r := startQuorum(t, servers, addresses, "")
	on := func(server int, command ...any) {
		t.Helper()
		if _, err := servers[server].Do(command...); err != nil {
			t.Fatal(err)
		}
	}
	expect := func(what string, votingFor time.Duration, locks int, waits bool, cause string) {
		t.Helper()
		got := r.all.Lacking(t.Context(), "safe", votingFor)
		if got.Locks != locks || got.Seconds > 0 != waits || !strings.Contains(got.Error, cause) || cause == "" && got.Error != "" {
			t.Errorf("%s: %+v", what, got)
		}
	}
	const many = 2 * comparePage
	on(1, "EVAL", storeLocks, 0, many, "a1")
	on(2, "EVAL", storeLocks, 0, many, "a1")
	expect("after the return", 0, many, true, "")
	expect("after the longest TTL", 2*time.Hour, 0, false, "")
	on(0, "EVAL", storeLocks, 0, many, "a1")
	expect("after the extensions", 0, 0, false, "")
	on(1, "ACL", "SETUSER", "default", "-scan")
	expect("without a comparison", 0, 0, true, addresses[1]+": NOPERM")
}

func TestLongerLocksOfOtherProxiesCountAsLacking(t *testing.T) {
	servers, addresses := startServers(t, durable...)
	r := startQuorum(t, servers, addresses, "")
	r.identify()
	longer := *r.cfg
	longer.Locks = slices.Clone(longer.Locks)
	longer.Locks[0].MaxTTL = config.Hour
	for _, s := range servers[1:] {
		r.do(s, "MSET", voting.SettingsKey, longer.Shared("safe").Hash, voting.TermsKey, longer.Shared("safe").Text)
		r.do(s, "EVAL", storeLocks, 0, 1, "a1")
	}
	for end := time.Now().Add(testTimeout); r.all.Lacking(t.Context(), "safe", time.Minute).Locks == 0; time.Sleep(20 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatal("the comparison ends with this proxy's own max_ttl")
		}
	}
}

// busyClient runs a function before each script.
type busyClient struct {
	redisconn.Client
	before func()
}

func (c busyClient) Do(ctx context.Context, args ...any) *redis.Cmd {
	c.before()
	return c.Client.Do(ctx, args...)
}

// Each look finds a new acquisition by the same token, whose last vote is still on its way.
func TestLocksInFlightAreNotLacking(t *testing.T) {
	servers, addresses := startServers(t)
	var looks [3]atomic.Int64
	take := func(server int) {
		if server == 2 {
			return
		}
		if _, err := servers[server].Do("EVAL", storeLocks, 0, 1, looks[server].Add(1)); err != nil {
			t.Error(err)
		}
	}
	take(0)
	take(1)
	n, err := countLacking(t.Context(), addresses, func(server int) (redisconn.Client, error) {
		return busyClient{redisconn.NewPooled(addresses[server], 1, time.Minute), func() { take(server) }}, nil
	})
	if n != 0 || err != nil {
		t.Errorf("%d locks count as lacking (%v)", n, err)
	}
}
