package app

import (
	"fmt"
	"strings"
	"testing"

	"ringmain/internal/serverinfo"
	"ringmain/internal/state"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// The test counts for twelve health checks of each sidecar, and begins anew if the fleet was not at rest. Each check has one ROLE, and so
// has each of its new connections. The pruning of rosters adds one CLIENT LIST ID, which the server counts as a list.
func TestIdleSidecarsSeldomListAndDial(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	t.Run("without patterns", func(t *testing.T) {
		servers, cache, quorum := cacheAndQuorum(t, "")
		awaitQuietSidecars(t, servers[0], cache+quorum, 2)
	})
	t.Run("with patterns", func(t *testing.T) { // their steward takes a census every 3 s
		servers, cache, counters := cacheAndCounters(t)
		awaitQuietSidecars(t, servers[0], cache+counters, 2+4)
	})
}

func awaitQuietSidecars(t *testing.T, server *redistest.Server, file string, maxLists int64) {
	const sidecars, roles, maxDials = 4, 60, 13
	var last *runningApp
	for range sidecars {
		last = runApp(t, "topology: {store: quorum, quorum: safe, max_members: 3}\n"+file)
	}
	last.await(allIsWell, last.status)
	conn, err := redistest.Dial(server.Addr(), runningTimeout)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	type counts struct{ roles, lists, dials int64 }
	count := func() (c counts) {
		reply, err := conn.Do("INFO", "everything")
		if err != nil {
			t.Fatal(err)
		}
		for line := range strings.Lines(reply.(string)) { // each line fits at most one
			_, _ = fmt.Sscanf(line, "cmdstat_role:calls=%d", &c.roles)
			_, _ = fmt.Sscanf(line, "cmdstat_client|list:calls=%d", &c.lists)
		}
		c.dials = serverinfo.Info(reply.(string)).Number("total_connections_received")
		return c
	}
	before, result := count(), ""
	last.await("at rest", func() string {
		if now := count(); now.roles >= before.roles+roles {
			lists, dials := now.lists-before.lists, now.dials-before.dials
			if lists <= maxLists && dials <= maxDials {
				return "at rest"
			}
			before, result = now, fmt.Sprintf("%s%d CLIENT LIST and %d new connections; ", result, lists, dials)
		}
		return result
	})
}

// A frozen proxy changes no number of connections. The member's health checks serve as the clock.
func TestFrozenHolderLeavesTheRosterOfAFleetAtRest(t *testing.T) {
	const rolesUntilRest, maxRoles = 12, 25
	servers, cache, _ := cacheAndCounters(t)
	member := runApp(t, singleMember(t)+cache)
	member.await(allIsWell, member.status)
	connect := func() func(...any) any {
		conn, err := redistest.Dial(servers[0].Addr(), runningTimeout)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { conn.Close() })
		do := func(args ...any) any {
			reply, err := conn.Do(args...)
			if err != nil {
				t.Fatal(err)
			}
			return reply
		}
		do("SELECT", "15") // the refuge
		return do
	}
	holder, observer := connect(), connect()
	roles := func() (n int) {
		_, calls, _ := strings.Cut(observer("INFO", "commandstats").(string), "cmdstat_role:calls=")
		_, _ = fmt.Sscanf(calls, "%d", &n) // otherwise 0
		return n
	}
	has := func(field string) string { return fmt.Sprint(observer("HEXISTS", state.RosterKey, field)) }
	member.await("1", func() string { return has(state.RosterID) })
	holder("HSET", state.RosterKey, "frozen", state.RosterEntry{Fleet: "f", Client: holder("CLIENT", "ID").(int64)}.String())
	frozenAt := roles() + rolesUntilRest
	member.await("true", func() string { holder("PING"); return fmt.Sprint(roles() >= frozenAt) })
	if has("frozen") != "1" {
		t.Fatal("a live holder is removed")
	}
	member.await("0", func() string { return has("frozen") })
	if took := roles() - frozenAt; took > maxRoles {
		t.Errorf("the holder is only removed after %d ROLE", took)
	}
}
