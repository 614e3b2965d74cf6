package preflight

import (
	"context"
	"fmt"
	"slices"

	"ringmain/internal/config"
	"ringmain/internal/pools/direct"
)

// CheckNodeStaysWhole returns an error if next gives a part of a node in use to another node. A new name for a whole node is allowed.
func CheckNodeStaysWhole(old config.Node, next *config.Pool) error {
	keepsName := slices.ContainsFunc(next.Nodes, func(n config.Node) bool { return n.Name == old.Name })
	for _, n := range next.Nodes {
		if n.Name == old.Name || len(n.Replicas)+len(old.Replicas) == 0 {
			continue
		}
		i := slices.IndexFunc(n.Servers(), func(address string) bool { return slices.Contains(old.Servers(), address) })
		if i >= 0 && (keepsName || !slices.Contains(n.Servers(), old.Address)) {
			return fmt.Errorf("node %s would get the server at %s, which has the data of node %s: "+
				"remove it there in a reload of its own, and empty it", n.Name, n.Servers()[i], old.Name)
		}
	}
	return nil
}

// CheckFitness returns an error if a node gets a replica that would stay out, or a server with a saved role. used has the nodes in use, and
// can be nil. Servers that do not answer pass, because the controller judges each one again before it attaches or promotes it.
func CheckFitness(ctx context.Context, a *direct.Access, n config.Node, used *config.Pool) error {
	isUsed := func(address string) bool { return used != nil && used.Lists(address) }
	added := slices.DeleteFunc(slices.Clone(n.Replicas), isUsed)
	if len(n.Replicas) == 0 || len(added) == 0 && isUsed(n.Address) {
		return nil
	}
	for _, address := range append(added, n.Address) {
		reason, _ := a.Unfit(ctx, address)
		if reason == "" && address != n.Address && isUsed(n.Address) { // any server of a new node may turn out to be its primary
			reason, _ = a.ForeignData(ctx, address, n.Address)
		}
		if reason == "" && address != n.Address {
			reason = a.Misreading(ctx, address, n.Address)
		}
		if reason == "" && !isUsed(address) {
			reason, _ = a.SavedRole(ctx, address)
		}
		if reason != "" {
			return fmt.Errorf("node %s cannot get its replicas: the server at %s %s", n.Name, address, reason)
		}
	}
	return nil
}
