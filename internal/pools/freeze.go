package pools

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"ringmain/internal/config"
	"ringmain/internal/state"
	"ringmain/internal/topology"
	"ringmain/internal/topology/rerouting"
)

// freeze is a part of Prepare. If a pool will no longer be managed, or will use another refuge, no more of its keys are rerouted
// from now on. So after the change, each server has the current values of its keys. If a server is out of use, this is not possible.
// freeze then returns an error.
func (c *Change) freeze(ctx context.Context) error {
	ctx, cancel := c.all.world.WithTimeout(ctx, startTimeout)
	defer cancel()
	for _, p := range c.replaced() {
		next := c.Next.Pools[p.name]
		alone, ok := p.rerouter.(*rerouting.Sole) // in a fleet, these settings need a restart
		if !ok || config.SameRefuge(p.Config(), next) {
			continue
		}
		err := alone.Controller().Freeze(ctx, func(s state.Listed) bool {
			return !next.HasServer(config.Node{Name: s.Name, Address: s.Address}) && !c.keeps[p.name]
		})
		if err == nil && !next.IsManaged() && !c.keeps[p.name] && !c.forced && !placesLike(alone.Layout(), rerouting.LayoutOf(p.file())) {
			err = state.Refusal{Reason: "the keys have not moved to the nodes in the file"}
		}
		c.frozen = append(c.frozen, alone) // even after an error, because the controller can still receive the request later
		if err != nil {
			return cannotFreeze(p.name, err)
		}
	}
	return nil
}

// placesLike reports whether a layout has reached that of a file, but for an order of the nodes that makes no reload move keys.
func placesLike(used, file state.Layout) bool {
	return used.Reaches(file) || used.Distribution != "jump" && state.Fingerprint(used) == state.Fingerprint(file)
}

// unfreeze undoes freeze.
func (c *Change) unfreeze() {
	for _, r := range c.frozen {
		ctx, cancel := c.all.world.WithTimeout(c.all.loops.ctx, startTimeout)
		_ = r.Controller().Unfreeze(ctx) // an error does not matter: the controller receives the request later, or has ended
		cancel()
	}
}

// RefusedNow returns the reasons why a reload with the configuration next would be refused because of the present state of the servers.
// Other reasons are possible, because RefusedNow does not ask the servers.
func (all *Pools) RefusedNow(next *config.Config) (reasons []string) {
	s := all.current.Load()
	for _, name := range slices.Sorted(maps.Keys(s.Config.ReplacedPools(next))) {
		before, after := s.Config.Pools[name], next.Pools[name]
		if !before.IsManaged() || config.SameRefuge(before, after) || s.Config.Topology.Shared() {
			continue
		}
		for _, n := range after.Nodes {
			if word := s.pools[name].stateOf(n.Name); before.HasServer(n) && word != "up" {
				reasons = append(reasons, cannotFreeze(name, state.Refusal{Reason: "node " + n.Name + " is " + word}).Error())
				break
			}
		}
	}
	return reasons
}

// cannotFreeze returns the error for a pool that cannot stop rerouting because of err.
func cannotFreeze(pool string, err error) error {
	if errors.Is(err, topology.ErrStrays) {
		return fmt.Errorf("pool %s must stay durable, because %w", pool, err)
	}
	if refusal := (state.Refusal{}); errors.As(err, &refusal) {
		return fmt.Errorf("pool %s: the settings managed, on_node_down and refuge_database can only change while all servers are in use, because otherwise, clients could read old values. But %s. "+
			"Reload again when all servers are in use", pool, refusal.Reason)
	}
	return fmt.Errorf("pool %s: the settings managed, on_node_down and refuge_database cannot change now, because the pool does not respond: %w. Try again", pool, err)
}
