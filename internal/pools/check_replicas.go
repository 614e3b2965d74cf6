package pools

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"ringmain/internal/config"
	"ringmain/internal/pools/rerouting"
	"ringmain/internal/pools/topology"
)

// This file checks what a reload does to the replicas that Ringmain sets up.

// checkNodesStayWhole returns an error if a change would leave replicas without anybody who looks after them, or use a server for two
// nodes. Not even --force allows that, because a reload in between avoids it.
func (c *Change) checkNodesStayWhole() error {
	for name, p := range inOrder(c.from.pools) {
		next := c.written.Pools[name]
		if next == nil || !p.Config().MayReplicate() || c.from.Config.HandsOver(c.Next, name) {
			continue
		}
		used := p.served()
		if used.Replicates() && !next.MayReplicate() {
			return fmt.Errorf("pool %s: must stay managed and durable, with discovery: static, while it has replicas. "+
				"First list only the primaries, which ringmain servers %[1]s shows, and reload", name)
		}
		if !p.hasOtherNodesThan(next) { // an outdated file of a fleet changes nothing
			continue
		}
		for _, old := range used.Nodes {
			if err := checkNodeStaysWhole(old, next); err != nil {
				return fmt.Errorf("pool %s: %w", name, err)
			}
		}
	}
	return nil
}

// checkNodeStaysWhole returns an error if next gives a part of a node in use to another node. A new name for a whole node is allowed.
func checkNodeStaysWhole(old config.Node, next *config.Pool) error {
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

// hasOtherNodesThan reports whether the nodes in the file have been edited.
func (p *pool) hasOtherNodesThan(next *config.Pool) bool {
	return !slices.Equal(rerouting.ListOf(p.Config()), rerouting.ListOf(next))
}

// checkReplicasOf returns an error if a change of a fleet's list would give a node replicas that it cannot have, or too few.
func (p *pool) checkReplicasOf(_ context.Context, change topology.ListChange) error {
	cfg := p.Config()
	servers := 1 + len(change.Replicas.List())
	switch {
	case change.Action != topology.AddServer && change.Action != topology.MoveServer && change.Action != topology.SetReplicas:
		return nil
	case servers > 1 && !cfg.MayReplicate():
		return errors.New("only a durable pool with discovery: static can have replicas")
	case servers < cfg.MinCopies:
		return fmt.Errorf("with %s, node %s would refuse all writes, because min_copies is %d: name more replicas",
			config.Count(servers, "server"), change.Name, cfg.MinCopies)
	case change.Action != topology.SetReplicas:
		return nil
	}
	list := p.rerouter.Layout().Servers
	slot := topology.Find(list, change.Name)
	switch {
	case slot < 0:
		return fmt.Errorf("no node is called %q: ringmain servers %s lists the names", change.Name, p.name)
	case slices.Contains(change.Replicas.List(), list[slot].Address):
		return fmt.Errorf("%s is the primary of node %s: name only its other servers", list[slot].Address, change.Name)
	}
	return nil
}
