package integration

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"ringmain/internal/state"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// rosterOn returns the id and the entries of a server's roster.
func rosterOn(t *testing.T, s *redistest.Server) (id string, entries []state.RosterEntry) {
	t.Helper()
	c, err := s.Dial()
	succeed(t, err)
	defer c.Close()
	_, err = c.Do("SELECT", 15)
	succeed(t, err)
	reply, err := c.Do("HGETALL", state.RosterKey)
	succeed(t, err)
	for pair := range slices.Chunk(reply.([]any), 2) {
		if pair[0] == state.RosterID {
			id = pair[1].(string)
		} else {
			entries = append(entries, state.ParseRosterEntry(pair[1].(string)))
		}
	}
	return id, entries
}

// awaitHolders waits until the roster of each server has a number of entries.
func awaitHolders(t *testing.T, what string, list []*redistest.Server, want int) {
	t.Helper()
	for _, s := range list {
		eventually(t, what, func() bool { _, entries := rosterOn(t, s); return len(entries) == want })
	}
}

// failServer kills the first server, and demands that all holders on the second give their permits back.
func failServer(t *testing.T, list []*redistest.Server, member *ringmain) {
	t.Helper()
	before := member.poolState(t).View.Epoch
	list[0].Kill()
	eventually(t, "the keys are rerouted", func() bool { return member.poolState(t).Servers[0].State == "rerouted" })
	eventually(t, "no holder lags", func() bool {
		_, entries := rosterOn(t, list[1])
		return len(entries) > 0 && !slices.ContainsFunc(entries, func(e state.RosterEntry) bool { return e.Epoch <= before })
	})
}

func TestRostersLoseProxiesThatAreFrozenKilledOrStopped(t *testing.T) {
	tier.Long(t)
	tier.Needs(t, tier.Quiet, tier.Newer)
	t.Parallel()
	list := startRedis(t, 3)
	member := start(t, servers(list...), rerouting(soon), inFleet(redistest.StartEtcd(t)), withAdminToken)
	eventually(t, "the member serves", func() bool { return refusals(t, member.Addr()) == 0 })
	follower := startProcess(t, servers(list...), rerouting(soon), inFleet(nil))
	awaitHolders(t, "both proxies have entered", list, 2)
	eventually(t, "the follower serves", func() bool { return refusals(t, follower.Addr()) == 0 })

	succeed(t, follower.Stop())
	failServer(t, list, member)
	awaitHolders(t, "the frozen proxy is removed", list[1:], 1)
	w := dial(t, member.Addr())
	for i := range fleetKeys {
		expect(t, "SET", w.do("SET", fmt.Sprint("key", i), "later"), "+OK\r\n")
	}
	succeed(t, follower.Continue())
	w = dial(t, follower.Addr())
	for i := range fleetKeys {
		if got := w.do("GET", fmt.Sprint("key", i)); strings.Contains(got, "value") {
			t.Errorf("after the freeze, key%d has its old value", i)
		}
	}
	awaitHolders(t, "it has entered again", list[1:], 2)

	follower.Kill()
	awaitHolders(t, "the killed proxy is removed without a change", list[1:], 1)

	succeed(t, follower.Restart())
	awaitHolders(t, "its successor has entered", list[1:], 2)
	before, _ := rosterOn(t, list[1])
	succeed(t, follower.Terminate(testTimeout))
	awaitHolders(t, "the proxy that has stopped is gone", list[1:], 1)
	if after, _ := rosterOn(t, list[1]); after != before {
		t.Errorf("it has not left by itself: the id %q has become %q", before, after)
	}
}

func TestProxiesGetPermitsFromServersThatAreFullOrRefuseEntries(t *testing.T) {
	tier.Long(t)
	tier.Needs(t, tier.Quiet, tier.Newer)
	t.Parallel()
	list := startRedis(t, 3)
	member := start(t, servers(list...), rerouting(soon), inFleet(redistest.StartEtcd(t)), withAdminToken)
	eventually(t, "the member serves", func() bool { return refusals(t, member.Addr()) == 0 })
	awaitHolders(t, "the member has entered", list, 1)
	reads := func(r *ringmain) {
		t.Helper()
		w := dial(t, r.Addr())
		eventually(t, "a new proxy reads", func() bool { return strings.Contains(w.do("GET", "key0"), "value") })
	}
	for _, s := range list {
		onRedis(t, s, "0", "ACL SETUSER "+firstAccount+" on >secret ~* &* +@all -@hash", "CONFIG SET maxmemory 1")
	}
	restricted := start(t, servers(list...), rerouting(soon), inFleet(nil), asFirst)
	reads(restricted)
	restricted.stop()
	reads(start(t, servers(list...), rerouting(soon), inFleet(nil)))
	awaitHolders(t, "the full servers have both proxies", list, 2)
	failServer(t, list, member)
}
