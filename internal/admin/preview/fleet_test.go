package preview

import (
	"slices"
	"testing"

	"ringmain/internal/config"
	"ringmain/internal/pools"
)

func TestKeysOfAFleetMoveFromTheListInUse(t *testing.T) {
	const fleet = "topology: {store: etcd, etcd: {endpoints: ['h:9']}}\n"
	three := parse(t, fleet+abc("", "on_node_down: reroute"))
	four := parse(t, fleet+abc(", {name: d, address: 'h:4'}", "on_node_down: reroute"))
	running := func(used *config.Config, outlook string) map[string]pools.FleetList {
		return map[string]pools.FleetList{"main": {Used: used.Pools["main"], Outlook: outlook}}
	}
	for name, test := range map[string]struct {
		next   *config.Config
		fleets map[string]pools.FleetList
		moves  bool
		effect string
	}{
		"two files":                   {four, nil, true, "Pool main: the new nodes take effect when the files of all live members have changed to them."},
		"an edit":                     {four, running(three, "it waits"), true, "Pool main: it waits."},
		"an outdated file is updated": {four, running(four, ""), false, ""},
		"an outdated file stays":      {three, running(four, "it is outdated"), false, "Pool main: it is outdated."},
	} {
		p, err := CompareRunning(three, test.next, Running{Fleets: test.fleets})
		if err != nil {
			t.Fatal(err)
		}
		if len(p.Pools) > 0 != test.moves || test.effect != "" && !slices.Contains(p.Effects, test.effect) {
			t.Errorf("%s: keys move in %d pools, and the effects are %q", name, len(p.Pools), p.Effects)
		}
	}
}
