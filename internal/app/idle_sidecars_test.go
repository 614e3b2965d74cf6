package app

import (
	"fmt"
	"strings"
	"testing"

	"ringmain/internal/serverinfo"
	"ringmain/internal/testkit/redistest"
)

// The test counts for twelve health checks of each sidecar, and begins anew if the fleet was not at rest. Each check has one ROLE, and so
// has each of its new connections.
func TestIdleSidecarsSeldomListAndDial(t *testing.T) {
	const sidecars, roles, maxLists, maxDials = 4, 60, 1, 13
	servers, cache, counters := cacheAndCounters(t)
	var last *runningApp
	for range sidecars {
		last = runApp(t, "topology: {store: quorum, quorum: safe, max_members: 3}\n"+cache+counters)
	}
	last.await(allIsWell, last.status)
	conn, err := redistest.Dial(servers[0].Addr(), runningTimeout)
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
