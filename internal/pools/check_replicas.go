package pools

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"ringmain/internal/config"
	"ringmain/internal/pools/direct"
	"ringmain/internal/pools/preflight"
	"ringmain/internal/state"
	"ringmain/internal/topology/rerouting"
	"ringmain/internal/wording"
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
			if err := preflight.CheckNodeStaysWhole(old, next); err != nil {
				return fmt.Errorf("pool %s: %w", name, err)
			}
		}
	}
	return nil
}

// hasOtherNodesThan reports whether the nodes in the file have been edited.
func (p *pool) hasOtherNodesThan(next *config.Pool) bool {
	return !slices.Equal(rerouting.ListOf(p.Config()), rerouting.ListOf(next))
}

// checkReplicasOf returns an error if a change of a fleet's list would give a node replicas that it cannot have, or too few.
func (p *pool) checkReplicasOf(ctx context.Context, change state.ListChange) error {
	cfg := p.Config()
	servers := 1 + len(change.Replicas.List())
	switch {
	case change.Action != state.AddServer && change.Action != state.MoveServer && change.Action != state.SetReplicas:
		return nil
	case servers > 1 && !cfg.MayReplicate():
		return errors.New("only a durable pool with discovery: static can have replicas")
	case servers < cfg.MinCopies:
		return fmt.Errorf("with %s, node %s would refuse all writes, because min_copies is %d: name more replicas",
			wording.Count(servers, "server"), change.Name, cfg.MinCopies)
	case change.Action != state.SetReplicas:
		return preflight.CheckFitness(ctx, p.access.Load(), config.Node{Name: change.Name, Address: change.Address, Replicas: change.Replicas.List()}, nil)
	}
	list := p.rerouter.Layout().Servers
	slot := state.Find(list, change.Name)
	switch {
	case slot < 0:
		return fmt.Errorf("no node is called %q: ringmain servers %s lists the names", change.Name, p.name)
	case slices.Contains(change.Replicas.List(), list[slot].Address):
		return fmt.Errorf("%s is the primary of node %s: name only its other servers", list[slot].Address, change.Name)
	}
	wanted := config.Node{Name: change.Name, Address: list[slot].Address, Replicas: change.Replicas.List()}
	return preflight.CheckFitness(ctx, p.access.Load(), wanted, p.served())
}

// checkNewReplicas calls preflight.CheckFitness for the nodes of the pools whose files have been edited.
func (c *Change) checkNewReplicas(ctx context.Context) error {
	for _, name := range slices.Sorted(maps.Keys(c.Next.Pools)) {
		next := c.Next.Pools[name]
		var used *config.Pool
		if p := c.from.pools[name]; p != nil && p.Config().MayReplicate() {
			if !p.hasOtherNodesThan(c.written.Pools[name]) {
				continue
			}
			used = p.served()
		}
		if !next.Replicates() {
			continue
		}
		errs := make([]error, len(next.Nodes))
		direct.Each(c.all.world, next.Nodes, func(i int) { errs[i] = preflight.CheckFitness(ctx, c.Access[name], next.Nodes[i], used) })
		if err := cmp.Or(errs...); err != nil {
			return fmt.Errorf("pool %s: %w", name, err)
		}
	}
	return nil
}
