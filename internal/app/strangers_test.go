package app

import (
	"fmt"
	"strings"
	"testing"

	"ringmain/internal/state"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

func TestCleanDeletesNothingOnAServerOfOthers(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	for _, tc := range []struct {
		name, key, want string
		isDrained       bool
	}{
		{"a stranger", "session", "leads to another server", false},
		{"a quorum's server", state.QuorumIdentityKey, "server of a quorum", false},
		{"a stranger behind a drained node", "session", "lacks the pool's marker", true},
	} {
		t.Run(tc.name, func(t *testing.T) {
			servers, _ := startServers(t, 5)
			other, relay := servers[4], redistest.StartRelay(t, servers[2].Addr())
			do(t, other.Addr(), "SET job:1 theirs", "SET "+tc.key+" theirs")
			pools := fmt.Sprintf("topology: {sole_proxy: true}\npools: {jobs: {nodes: ['%s']}, main: {on_node_down: reroute, nodes: "+
				"[{name: a, address: '%s'}, {name: b, address: '%s'}, {name: c, address: '%s'}]}}\n",
				servers[3].Addr(), servers[0].Addr(), servers[1].Addr(), relay.Addr())
			proxy := runApp(t, pools+"routes: [{prefix: 'job:', pool: jobs}, {pool: main}]\n")
			proxy.await(allIsWell, proxy.status)
			if _, err := proxy.pools.CleanLeftovers(t.Context(), "main", true); err != nil {
				t.Fatalf("the pool's own servers are refused: %v", err)
			}
			if tc.isDrained {
				if err := proxy.pools.Operator().Drain(t.Context(), "main", "c"); err != nil {
					t.Fatal(err)
				}
			}
			relay.Down()
			relay.SetTarget(other.Addr())
			if err := relay.Up(); err != nil {
				t.Fatal(err)
			}
			if !tc.isDrained {
				proxy.await(tc.want, proxy.status)
			}
			_, ofLeftovers := proxy.pools.CleanLeftovers(t.Context(), "main", true)
			_, ofReload := proxy.pools.Clean(t.Context(), configWith(t, pools+"routes: [{prefix: 'none:', pool: jobs}, {pool: main}]\n"), "main", true)
			for _, err := range []error{ofLeftovers, ofReload} {
				if err == nil || !strings.Contains(err.Error(), tc.want) {
					t.Errorf("clean answers %v", err)
				}
			}
			if keys := fmt.Sprint(do(t, other.Addr(), "DBSIZE")); keys != "2" {
				t.Errorf("%s of its 2 keys are left", keys)
			}
		})
	}
}
