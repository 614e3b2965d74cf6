package admin

import (
	"fmt"

	"ringmain/internal/admin/api"
)

// checkSpeed reports the servers that the speedWatch has found slow.
func (d *poolFindings) checkSpeed(r *reading) {
	slow := func(s api.ServerState) *slowness { return r.servers[api.Server{Pool: d.Name, Node: s.Node}].slow }
	action := func(s api.ServerState) string {
		text := fmt.Sprintf("Replies of %s take %s", serverName(s), milliseconds(slow(s).own))
		if peers := slow(s).peers; peers > 0 {
			text += ", those of the others " + milliseconds(peers)
		}
		return text + ". Look for the cause in its `SLOWLOG GET`, and in its machine's CPU, swap and network. " +
			d.relief(s) + runbook("A server is slow")
	}
	d.addFor(levelWarning, "slow", "slow: commands on {its|their} keys are delayed.", action, func(s api.ServerState) bool {
		return slow(s) != nil
	})
}

// relief returns advice for taking the load off a slow server, which ends with a space, or "".
func (d *poolFindings) relief(s api.ServerState) string {
	switch {
	case hasReplicas(s):
		return "Replies wait for its replicas, so examine those, too, and replace the slow one. "
	case d.Managed && len(d.Servers) > 2:
		return fmt.Sprintf("If it is the machine, %s moves its keys to the others. ", d.command("drain %s", d.nodeArgument(s)))
	}
	return ""
}

// milliseconds formats seconds.
func milliseconds(seconds float64) string {
	if seconds < 0.01 {
		return fmt.Sprintf("%.1f ms", max(0.1, 1000*seconds))
	}
	return fmt.Sprintf("%.0f ms", 1000*seconds)
}
