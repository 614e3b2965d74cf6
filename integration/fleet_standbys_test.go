package integration

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"ringmain/internal/config"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// withSeats adds topology.max_members: 3 to an option such as inFleet.
func withSeats(store option) option {
	return func(c *config.Config) {
		store(c)
		c.Topology.MaxMembers = 3
	}
}

func deploySidecars(t *testing.T, n int, store option, nodes []string) (all []*deployed) {
	for range n {
		all = append(all, deployWith(t, currentProgram(t), withSeats(store), nodes, cachePool, "moves: {"+patientPause+"}"))
	}
	return all
}

// awaitStandbys waits until a number of the proxies stand by, and returns these.
func awaitStandbys(t *testing.T, all []*deployed, n int) (standbys []*deployed) {
	t.Helper()
	all[0].await(fmt.Sprint(n, " proxies stand by"), func() bool {
		standbys = slices.DeleteFunc(slices.Clone(all), func(d *deployed) bool { return !d.http.poolState(t).Fleet.Standby })
		return len(standbys) == n
	})
	return standbys
}

func TestStandbysReplaceMembersAndCountInDeployments(t *testing.T) {
	tier.Long(t)
	tier.Needs(t, tier.Quiet, tier.Race)
	t.Parallel()
	q := startFleetQuorum(t)
	q.initialise(t)
	operateStandbys(t, inFleetOn(q))
}

func TestStandbysWorkWithOtherStores(t *testing.T) {
	tier.Variant(t, "another store")
	tier.Needs(t, tier.Quiet)
	t.Parallel()
	t.Run("etcd", func(t *testing.T) { operateStandbys(t, inFleet(redistest.StartEtcd(t))) })
	t.Run("ZooKeeper", func(t *testing.T) { operateStandbys(t, withZooKeeper(redistest.StartZooKeeper(t))) })
}

func TestRollbackOfAMistypedServerEndsItsWarning(t *testing.T) {
	tier.Long(t)
	tier.Needs(t, tier.Quiet)
	t.Parallel()
	q := startFleetQuorum(t)
	q.initialise(t)
	list := startRedis(t, 4)
	three, mistyped := nodesAt(list[:3]...), nodesAt(list...)
	list[3].Kill()
	all := deploySidecars(t, 2, inFleetOn(q), three)
	reloadAll := func(nodes []string) {
		for _, d := range all {
			d.edit(nodes)
			_, _ = d.run("reload") // it fails with the move
		}
	}
	all[0].statusIs(0, allIsWell)
	reloadAll(mistyped)
	all[0].expects("cannot be used")
	reloadAll(three)
	for _, d := range all {
		d.uses(three)
		d.statusIs(0, allIsWell)
	}
}

// operateStandbys takes five sidecars through a drain, a deployment, its rollback, and the death of all together with a server.
func operateStandbys(t *testing.T, store option) {
	list := startRedis(t, 4)
	three, four := nodesAt(list[:3]...), nodesAt(list...)
	all := deploySidecars(t, 5, store, three)
	standby := awaitStandbys(t, all, 2)[0]
	standby.statusIs(0, allIsWell, "live, coordinator", "Standbys: 2, including this proxy.")
	standby.must("drain", "main/a")
	standby.must("undrain", "main/a")

	for _, nodes := range [][]string{four, three} {
		for i, former := range all {
			all[i] = deploySidecars(t, 1, store, nodes)[0]
			if i == len(all)-1 {
				all[i].expects("have the same nodes")
			}
			succeed(t, former.Terminate(testTimeout))
		}
		for _, d := range all {
			d.uses(nodes)
		}
	}
	for _, d := range all {
		d.statusIs(0, allIsWell, "Standbys: 2")
		if status := d.statusText(); strings.Contains(status, `"silent"`) || strings.Contains(status, `"gone"`) {
			t.Errorf("replaced sidecars are still shown: %s", status)
		}
	}

	for _, d := range all {
		d.Kill()
	}
	list[0].Kill()
	all = deploySidecars(t, 4, store, three)
	awaitStandbys(t, all, 1)[0].serves()
}
