package findings

import (
	"fmt"
	"maps"
	"slices"

	"ringmain/internal/api"
)

// checkSpeed reports the servers that the speedWatch has found slow.
func (d *poolFindings) checkSpeed(r *Reading) {
	slow := func(s api.ServerState) *Slowness { return r.Servers[api.Server{Pool: d.Name, Node: s.Node}].Slow }
	todo := func(s api.ServerState) action {
		server := serverName(s)
		if hasReplicas(s) {
			server = "its primary " + s.Address
		}
		text := fmt.Sprintf("Replies of %s take %s", server, lengthOf(slow(s).Own))
		if peers := slow(s).Peers; peers > 0 {
			text += ", those of the others " + lengthOf(peers)
		}
		return join(say(text+". Look for the cause in its `SLOWLOG GET`, and in its machine's CPU, swap and network."), say(d.relief(s)))
	}
	d.addFor(LevelWarning, KindSlow, "slow: commands on {its|their} keys are delayed.", todo, func(s api.ServerState) bool {
		return slow(s) != nil
	})
}

// checkReplicaSpeed reports the replicas that the speedWatch has found slow.
func (d *poolFindings) checkReplicaSpeed(r *Reading) {
	f := Finding{Level: LevelWarning, Kind: KindSlowReplica, Pool: d.Name}
	for _, s := range d.Servers {
		slow := r.Servers[api.Server{Pool: d.Name, Node: s.Node}].SlowReplicas
		if len(slow) == 0 || s.Replication == nil || slices.Contains(f.Nodes, s.Node) { // while a node moves, two entries have its name
			continue
		}
		addresses := slices.Sorted(maps.Keys(slow))
		if f.Nodes == nil {
			f.todo = d.aboutSlowReplica(s, addresses[0], slow[addresses[0]])
		}
		f.Nodes, f.Addresses = append(f.Nodes, s.Node), append(f.Addresses, addresses...)
	}
	if f.Nodes == nil {
		return
	}
	verb := "is"
	if len(f.Addresses) > 1 {
		verb = "are"
	}
	f.Text = fmt.Sprintf("%s of pool %s %s slow: commands for %s are delayed.", counted("Replica", f.Addresses), d.Name, verb, counted("node", f.Nodes))
	d.list = append(d.list, f)
}

// aboutSlowReplica returns the action for the replica of the node s at an address.
func (d *poolFindings) aboutSlowReplica(s api.ServerState, address string, slow *Slowness) action {
	delay := lengthOf(slow.Own) + " on average"
	if slow.Stall > slow.Own {
		delay += ", and often for more than " + lengthOf(slow.Stall)
	}
	cause := fmt.Sprintf("Replies wait for %s for %s, while the primary takes %s. Look for the cause in the replica's `SLOWLOG GET`, "+
		"and in its machine's CPU, swap, disk and network.", address, delay, lengthOf(slow.Peers))
	return d.servers.moveReplica(s, address).between(cause+" If it is the machine, ", ".")
}

// relief returns advice for taking the load off a slow server, or "".
func (d *poolFindings) relief(s api.ServerState) string {
	switch {
	case hasReplicas(s):
		return d.servers.movePrimary(s)
	case d.Managed && len(d.Servers) > 2:
		return fmt.Sprintf("If it is the machine, %s moves its keys to the others.", d.command("drain %s", d.nodeArgument(s)))
	}
	return ""
}

// lengthOf formats a duration in seconds.
func lengthOf(seconds float64) string {
	if seconds >= 1 {
		return fmt.Sprintf("%.1f s", seconds)
	}
	if seconds < 0.01 {
		return fmt.Sprintf("%.1f ms", max(0.1, 1000*seconds))
	}
	return fmt.Sprintf("%.0f ms", 1000*seconds)
}
