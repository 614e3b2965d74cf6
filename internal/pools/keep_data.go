package pools

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"ringmain/internal/api"
	"ringmain/internal/config"
	"ringmain/internal/pace"
	"ringmain/internal/state"
	"ringmain/internal/topology"
	"ringmain/internal/topology/rerouting"
)

// This file has what moves.keep_data means for a reload. The controller keeps the promise, and checks each change again.

// keptServers returns the servers in use that keep their data if they leave under the configuration next.
func (p *pool) keptServers(next *config.Pool) (kept []state.Listed) {
	l := rerouting.LayoutOf(p.Config())
	if p.rerouter != nil {
		l = p.rerouter.Layout()
	}
	for slot, s := range l.Servers {
		isMarked := p.rerouter != nil && p.checks.status(slot).holdings.KeepsData
		if s.Weight > 0 && (isMarked || slices.ContainsFunc(s.Servers(), next.Moves.KeepsData)) {
			kept = append(kept, s)
		}
	}
	return kept
}

// leavingWithData returns those of keptServers that a layout does not have.
func (p *pool) leavingWithData(next *config.Pool, to state.Layout) []state.Listed {
	return slices.DeleteFunc(p.keptServers(next), func(s state.Listed) bool { return slices.ContainsFunc(to.WithKeys(), s.Overlaps) })
}

// checkKeepData calls checkKeepDataIn for each pool. Not even --force overrules it, because an edit of the file does.
func (c *Change) checkKeepData() error {
	for _, p := range inOrder(c.from.pools) {
		if err := c.checkKeepDataIn(p); err != nil {
			return err
		}
	}
	return nil
}

// checkKeepDataIn returns an error if the change would delete keys that the operator may want to keep.
func (c *Change) checkKeepDataIn(p *pool) error {
	next := c.Next.Pools[p.name]
	if next == nil || len(next.Moves.KeepData)+len(p.keptServers(p.Config())) == 0 {
		return nil
	}
	if kept := p.keptServers(p.Config()); len(kept) > 0 && (next.Reroutes() || c.from.Config.HandsOver(c.Next, p.name)) {
		return fmt.Errorf("pool %s: the server at %s is in moves.keep_data, but a cache or a move to a Redis Cluster can empty it. "+
			"To accept that, first remove the setting, in a reload of its own", p.name, kept[0].Address)
	}
	if !c.isMovable(p.name) {
		return nil
	}
	from, to := rerouting.LayoutOf(p.served()), rerouting.LayoutOf(next)
	named := rerouting.SpelledAs(from.Servers, next.Moves.KeepData)
	for _, wanted := range to.Servers {
		if slot := state.FindNode(from.Servers, wanted); slot >= 0 {
			if err := topology.CheckKeptReplicas(from.Servers[slot], wanted, named); err != nil {
				return fmt.Errorf("pool %s: %w", p.name, err)
			}
		}
	}
	if !c.relocates(p) {
		return nil
	}
	if err := topology.CheckKeepData(from, to, named); err != nil {
		return fmt.Errorf("pool %s: %w", p.name, err)
	}
	findsKeys := c.Next.Topology.Shared() || len(next.Moves.KeepData) > 0 ||
		slices.ContainsFunc(next.Nodes, func(n config.Node) bool { return p.hasAddress(n.Address) })
	if leaving := p.leavingWithData(p.Config(), to); len(leaving) > 0 && !findsKeys {
		return fmt.Errorf("pool %s: its keys are still on the server at %s, where a new process would not find them: "+
			"leave it in moves.keep_data until they have moved", p.name, leaving[0].Address)
	}
	return nil
}

// leavingCosts says what becomes of the data on each server that leaves a durable pool in the change to a layout. stays reports
// whether a server only gets another address.
func (p *pool) leavingCosts(next *config.Pool, to state.Layout, stays func(address string) bool) (costs []api.Cost) {
	kept := p.leavingWithData(next, to)
	for _, s := range rerouting.ListOf(p.served()) {
		text := fmt.Sprintf("Pool %s: the server at %s leaves, and ", p.name, s.Address)
		ifAccepted := ""
		switch {
		case slices.ContainsFunc(to.WithKeys(), s.Overlaps), !p.isUp(s.Name), stays(s.Address):
			continue
		case slices.ContainsFunc(kept, s.Overlaps):
			text += "keeps its data, which gets no later writes. "
			text, ifAccepted = text+waitsForClients, text+leavesClients
		case next.BySentinel():
			text += "is emptied when its keys have moved."
		default:
			text += "is emptied when its keys have moved, because it is not in moves.keep_data."
		}
		costs = append(costs, api.Cost{Pool: p.name, Kind: api.CostLeaves, Text: text, TextIfClientsAccepted: ifAccepted})
	}
	return costs
}

// clientsPatience is for how long a reload waits at a switch that waits for direct clients. They may have gone a moment ago.
const clientsPatience = 5 * time.Second

// settleUnlessAwaited is Rerouter.Settle, but returns an error that names the direct clients if the switch waits for some.
func (p *pool) settleUnlessAwaited(ctx context.Context, force bool) error {
	if len(p.keptServers(p.Config())) == 0 {
		return p.rerouter.Settle(ctx, force)
	}
	world := p.all.world
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var err error
	settled := world.Go(func() { err = p.rerouter.Settle(ctx, force) })
	for since := world.Clock(); !world.Wait(context.Background(), world.Clock()+clientsPatience/10, settled); {
		if s := p.move(); !s.Active() || s.Condition.Code != state.AwaitsClients {
			since = world.Clock()
		} else if world.Clock()-since > clientsPatience && !p.acceptsClients(ctx, rerouting.LayoutOf(p.file())) {
			cancel()
			world.Wait(context.Background(), pace.Never, settled)
			return errors.New(s.Note)
		}
	}
	return err
}
