package advice

import (
	"fmt"

	"ringmain/internal/state"
)

// Counted returns a number with a noun, such as "1 key" or "2 keys".
func Counted[N int | int64](n N, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprint(n, " ", noun, "s")
}

// PoolWaits says why a pool does not start, or is "" for no condition.
func PoolWaits(about Subject, c state.Condition) string {
	switch c.Code {
	case "":
		return ""
	case state.LayoutUndecided:
		return "the pool waits: it " + Clause(about, c)
	}
	return "the pool waits, because " + Obstacle(about, c)
}

// ofPool returns the clause about a server of a pool that does not start.
func ofPool(about Subject, c state.Condition) string {
	switch {
	case c.Code == state.LayoutUndecided && c.MayReturn:
		return "is not in use, because the servers that do not answer may know better where the keys are. " +
			"Wait for them, or bring them back"
	case c.Code == state.LayoutUndecided:
		return "is not in use, because the servers that do not answer may know better where the keys are. " +
			"Bring them back, or accept old values and lost keys with: " + adoptCommand(about)
	case c.HoldsStart():
		return "is not in use, because the pool waits: " + Obstacle(about, c)
	}
	return ""
}

// Obstacle returns what keeps a pool from starting, as a clause that can follow "because".
func Obstacle(about Subject, c state.Condition) string {
	const sameURLs = "Give this member exactly the servers of the sidecars, and restart it"
	switch c.Code {
	case state.MixedPools:
		return fmt.Sprintf("its nodes are from different pools: node %q at %s is from one with the servers %s, and node %q at %s "+
			"from one with %s. Correct the addresses, then restart Ringmain", c.Node, c.Address, c.Servers, c.Name, c.Other, c.OtherServers)
	case state.StrangeRecord:
		return fmt.Sprintf("node %q at %s is called %q in a pool with the servers %s, which may be somebody else's. Correct the "+
			"address, or if that pool is yours, give this node its name there. Then restart Ringmain", c.Node, c.Address, c.Name, c.Servers)
	case state.NodesRetired:
		if c.Keys > 0 {
			return fmt.Sprintf("its nodes have been retired, and their keys have moved to %s. List the present servers, then restart Ringmain. "+
				"Or go back to the %s that they have kept, without any write since the move, with: %s", c.Servers, Counted(c.Keys, "key"), adoptCommand(about))
		}
		return fmt.Sprintf("its nodes have been retired, and their keys have moved to %s. List the present "+
			"servers, then restart Ringmain. Or begin a new, empty pool with: %s", c.Servers, adoptCommand(about))
	case state.NodeWaits:
		return fmt.Sprintf("node %q %s", c.Node, Clause(Subject{Pool: about.Pool, Node: c.Node, Site: about.Site}, c.Underlying()))
	case state.NodeSilent:
		return fmt.Sprintf("node %q does not answer, and a new pool needs all its servers. "+
			"Start it, or correct its address and restart this member", c.Node)
	case state.ServerJustStarted:
		return "a server has just started, and proxies need a few seconds to show their lists"
	case state.AwaitsBadge:
		return "a proxy on its servers has not shown its own list yet, which takes a few seconds"
	case state.ProxyDissents:
		return fmt.Sprintf("the proxy at %s uses node %q with another list of servers. %s. "+
			"It also needs their --quorum, --locks and --counters, if they have any. If only that proxy is wrong, correct or stop it", c.Address, c.Node, sameURLs)
	case state.PlanLost:
		return fmt.Sprintf("sidecars on node %q follow a plan that its servers have lost. Give this member all servers that "+
			"ringmain servers shows on a sidecar, and restart it. If there are no others, begin a new pool with: %s", c.Node, adoptCommand(about))
	case state.RivalRuns:
		return fmt.Sprintf("another proxy, at %s, manages node %q, and two would lose each other's writes. "+
			"Stop one of them, or make both members of one fleet", c.Address, c.Node)
	case state.RivalSilent:
		return fmt.Sprintf("another proxy, at %s, has managed node %q, and may only be cut off. This one takes over once all servers "+
			"answer, and none has its connections. If it has ended for good, go on with: %s", c.Address, c.Node, adoptCommand(about))
	case state.KeysUnreadable:
		return fmt.Sprintf("the keys of node %q cannot be read: %s", c.Node, c.Detail)
	case state.KeysMisplaced:
		return fmt.Sprintf("node %q has keys that this list places on other servers. %s. "+
			"If it has them already, keep those keys as strays with: %s", c.Node, sameURLs, adoptCommand(about))
	}
	return ""
}
