package findings

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"ringmain/internal/api"
)

// This file finds a machine without which a release of the chart cannot work. The scheduler only spreads Pods over the machines that
// it has at that moment, and moves none back after a drain.

// podGroup has Pods of which no machine should have a majority.
type podGroup struct {
	// pods has those last that are best to move.
	pods []string
	// name is a plural, and loss a clause on what the failure of a majority does.
	name, loss string
}

// podGroups returns the members, the servers of each quorum, and the two of each node.
func (d *poolFindings) podGroups() []podGroup {
	groups := []podGroup{{d.site.Members(), "members", "the fleet cannot react to the loss of a server"}}
	for _, q := range d.reading.Quorums {
		g := podGroup{name: "servers of quorum " + q.Name, loss: "locks and counters fail"}
		for _, s := range q.Servers {
			g.pods = append(g.pods, quorumPod(s))
		}
		groups = append(groups, g)
	}
	for _, s := range d.Servers {
		if r := s.Replication; r != nil && len(r.Replicas) == 1 {
			pods := []string{d.site.ServerPod(s.Address), d.site.ServerPod(r.Replicas[0].Address)}
			groups = append(groups, podGroup{pods, "servers of node " + s.Node, "no replica can take over"})
		}
	}
	return groups
}

// crowding describes a group with a majority on one machine.
type crowding struct {
	podGroup
	machine string
	// together has the Pods there, and full the machines on which a further Pod would be in a majority.
	together, full []string
}

// crowdingOn also reports whether there is such a machine.
func (g podGroup) crowdingOn(machines api.Machines) (crowding, bool) {
	byMachine := map[string][]string{}
	for _, pod := range g.pods {
		if machine := machines[pod]; machine != "" {
			byMachine[machine] = append(byMachine[machine], pod)
		}
	}
	c, most := crowding{podGroup: g}, len(g.pods)/2
	for _, machine := range slices.Sorted(maps.Keys(byMachine)) {
		pods := byMachine[machine]
		if len(pods) >= most {
			c.full = append(c.full, machine)
		}
		if len(pods) > most {
			c.machine, c.together = machine, pods
		}
	}
	return c, c.machine != ""
}

// checkSharedMachines reports one group, because Pods must move one at a time. If the release has no machine for the Pod, the cluster may
// be meant to be so small, and that is only a notice.
func (d *poolFindings) checkSharedMachines() {
	inUse := len(slices.Compact(slices.Sorted(maps.Values(d.reading.Machines))))
	if inUse < 2 || !chartRunsServers(d.site, d.PoolState) {
		return
	}
	var crowded []crowding
	for _, g := range d.podGroups() {
		if c, found := g.crowdingOn(d.reading.Machines); found {
			crowded = append(crowded, c)
		}
	}
	if i := slices.IndexFunc(crowded, func(c crowding) bool { return len(c.full) < inUse }); i >= 0 {
		d.addCrowding(crowded[i], LevelWarning, "")
	} else if len(crowded) > 0 {
		d.addCrowding(crowded[0], LevelNotice, "The release uses only two machines, so add a third if the cluster has none. ")
	}
}

// addCrowding adds the finding. first precedes its steps.
func (d *poolFindings) addCrowding(c crowding, level Level, first string) {
	text := fmt.Sprintf("Machine %s has %d of the %d %s: without it, %s.", c.machine, len(c.together), len(c.pods), c.name, c.loss)
	pod, full := c.together[len(c.together)-1], strings.Join(c.full, " ")
	steps := fmt.Sprintf("Once %s has succeeded, move a Pod: run `kubectl cordon %s` and %s. When %s names another machine, run `kubectl uncordon %[2]s`. ",
		d.site.Command("status --wait 10m"), full, d.site.Kubectl("delete pod "+pod), d.site.Kubectl("get pod "+pod+" -o wide"))
	d.add(level, KindSharedMachine, text, section(sharedMachineRunbook).between(first+steps+"If it stays Pending, see ", "."))
}

const sharedMachineRunbook = "Pods share a machine"
