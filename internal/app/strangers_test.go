package app

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"ringmain/internal/api"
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
			pools := fmt.Sprintf("topology: {sole_proxy: true}\npools: {jobs: {nodes: ['%s']}, main: {on_node_down: reroute, "+
				"moves: {max_pause: 3s}, nodes: [{name: a, address: '%s'}, {name: b, address: '%s'}, {name: c, address: '%s'}]}}\n",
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
			next := configWith(t, pools+"routes: [{prefix: 'none:', pool: jobs}, {pool: main}]\n")
			for _, clean := range []func() ([]api.Copies, error){
				func() ([]api.Copies, error) { return proxy.pools.CleanLeftovers(t.Context(), "main", true) },
				func() ([]api.Copies, error) { return proxy.pools.Clean(t.Context(), next, "main", true) },
			} {
				_, err := clean()
				for end := time.Now().Add(runningTimeout); isOvertaken(err) && time.Now().Before(end); {
					_, err = clean()
				}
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

// isOvertaken reports whether a search gave up because the pool changed meanwhile, as it does in the last steps of a drain.
func isOvertaken(err error) bool {
	return err != nil && strings.Contains(err.Error(), "have changed during the search")
}
