package integration

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"ringmain/internal/config"
	"ringmain/internal/state"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// The files of the fleet are outdated, because ringmain servers has added a server. They stay so during the upgrade, and during
// another round of restarts.
func TestReleasedFleetIsUpgradedUnderLoadAndKeepsItsList(t *testing.T) {
	tier.Long(t)
	tier.Needs(t, tier.Turn)
	t.Parallel()
	released := buildRelease(t, release020)
	for name, order := range map[string][]int{"followers last": {0, 1, 2, 3}, "followers first": {3, 2, 1, 0}, "members at once": nil} {
		t.Run(name, func(t *testing.T) {
			if name != "followers last" {
				tier.Variant(t, "further upgrades")
			}
			t.Parallel()
			list, raft := startRedis(t, 4), newRaftMembers(t, 3)
			outdated, used := nodesAt(list[:3]...), nodesAt(list...)
			var proxies []*deployed
			for _, role := range []option{raft.inFleet, raft.inFleet, raft.inFleet, inFleet(nil)} {
				proxies = append(proxies, deploy(t, released, role, outdated))
			}
			members := proxies[:3]
			members[0].serves()
			members[0].submit("servers", "main", "add", "d", list[3].Addr(), "--yes")
			members[0].await("the server is added", func() bool {
				now, cleaning := members[0].serversOf("main")
				return slices.Equal(now, used) && !cleaning
			})
			load, fleet := loadThrough(t, proxies), fleetNameOn(t, list[0])

			load.Begin()
			for _, i := range order {
				proxies[i].restart()
			}
			if order == nil { // the plan survives only in the Raft folders
				for _, d := range members {
					d.Kill()
				}
				for _, d := range members {
					d.restart()
				}
			}
			isOutdated := func() {
				t.Helper()
				members[0].await("a member decides", func() bool {
					return slices.ContainsFunc(members, func(d *deployed) bool { return d.http.poolState(t).View.Decides })
				})
				for _, d := range members {
					d.expects("are outdated, and change nothing")
					d.lists(used)
				}
			}
			isOutdated()
			load.End()
			for _, d := range members {
				d.restart()
			}
			isOutdated()
			succeed(t, load.Read(testTimeout))
			checkLedger(t, load)
			if n := load.Forgotten.Load(); n > 0 {
				t.Errorf("%d reads found a key missing", n)
			}
			if now := fleetNameOn(t, list[0]); now != fleet {
				t.Errorf("the plan of fleet %s is lost: the servers have that of %s", fleet, now)
			}

			used[0] = "a " + list[0].Addr() + " 2"
			for _, d := range members {
				d.edit(used)
				d.must("reload")
			}
			members[0].await("the edit takes effect", func() bool { now, _ := members[0].serversOf("main"); return slices.Equal(now, used) })
		})
	}
}

// fleetNameOn returns the name of the fleet whose notice a server has. A fleet gets a new name when its store has lost the plan.
func fleetNameOn(t *testing.T, server *redistest.Server) (name string) {
	t.Helper()
	c := dial(t, server.Addr())
	defer c.Close()
	c.do("SELECT", fmt.Sprint(config.DefaultPool().RefugeDatabase))
	eventually(t, "the server has a notice", func() bool {
		words := strings.Fields(c.do("GET", state.NoticeKey)) // the length, the run id, the name, and more
		if len(words) > 2 {
			name = words[2]
		}
		return name != ""
	})
	return name
}
