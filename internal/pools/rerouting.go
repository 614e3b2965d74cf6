package pools

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/pools/fleet"
	"ringmain/internal/pools/rerouting"
	"ringmain/internal/pools/topology"
	"ringmain/proxy"
)

// reroutingPool is the rerouting of a pool until a reload replaces or removes the pool.
type reroutingPool struct {
	rerouting.Rerouter
	stopped context.Context    // ends when the reload begins
	stop    context.CancelFunc // ends this context
	ended   chan struct{}      // closed when the method run has returned
}

func newReroutingPool(r rerouting.Rerouter) *reroutingPool {
	p := &reroutingPool{Rerouter: r, ended: make(chan struct{})}
	p.stopped, p.stop = context.WithCancel(context.Background())
	return p
}

// run reroutes the pool until ctx ends, or until the method end is called.
func (r *reroutingPool) run(ctx context.Context) error {
	defer close(r.ended)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(r.stopped, cancel)()
	return r.Run(ctx)
}

// end ends rerouting, and waits until the method run has returned. If this proxy has decided alone, end returns the last state of
// the controller.
func (r *reroutingPool) end() *topology.Final {
	r.stop()
	<-r.ended
	if alone, ok := r.Rerouter.(*rerouting.Sole); ok {
		return alone.Controller().Final()
	}
	return nil
}

// buildRerouters prepares the pools that reroute. They begin to use their servers when the event loops run.
func (all *Pools) buildRerouters() {
	for name, pool := range all.cfg().Pools {
		if pool.Reroutes() {
			all.work = append(all.work, all.buildRerouting(name, rerouting.Handover{}).run)
		}
	}
}

// buildRerouting prepares the rerouting of a pool in the configuration in force.
func (all *Pools) buildRerouting(name string, from rerouting.Handover) *reroutingPool {
	s, cfg := all.servers().clone(), all.cfg().Pools[name]
	indices := s.indicesIn(name)
	for _, i := range indices {
		all.health.markUnused(i)
	}
	set := rerouting.Settings{Name: name, Pool: &hostPool{all, name, cfg, indices[0], rerouting.ListOf(cfg)}, Snapshot: s.snapshot, Options: s.options[indices[0]:][:len(indices)],
		Loop: all.loops[0].Loop, Incarnation: all.incarnation, Log: all.log}
	var r rerouting.Rerouter
	if all.cfg().Topology.Shared() {
		r = fleet.New(set, all.store)
	} else {
		r = rerouting.NewSole(set, from)
	}
	made := newReroutingPool(r)
	s.rerouting[name] = made
	all.inUse.Store(s)
	return made
}

// freeze prepares the call of Use for the change c. If a pool will no longer reroute, or will use another refuge, no more of its keys
// are rerouted from now on. So after the change, each server has the current values of its keys. If a server is out of use, this is not
// possible. freeze then returns an error, and changes nothing.
func (all *Pools) freeze(ctx context.Context, c *Change) error {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	var frozen []*rerouting.Sole
	for name := range c.replaced {
		next, r := c.next.Pools[name], all.servers().rerouting[name]
		if r == nil || config.SameRefuge(all.cfg().Pools[name], next) {
			continue
		}
		alone, ok := r.Rerouter.(*rerouting.Sole)
		if !ok { // should not happen, see Config.NeedsRestart
			continue
		}
		err := alone.Controller().Freeze(ctx, func(s topology.Listed) bool {
			return !next.HasServer(config.Node{Name: s.Name, Address: s.Address})
		}, alone.WakeUp)
		frozen = append(frozen, alone) // even after an error, because the controller can still receive the request later
		if err == nil {
			continue
		}
		for _, r := range frozen {
			_ = r.Controller().Unfreeze(ctx, r.WakeUp) // an error does not matter: the controller receives the request later, or has ended
		}
		return cannotFreeze(name, err)
	}
	return nil
}

// RefusedNow returns the reasons why a reload with the configuration next would be refused because of the present state of the servers.
// Other reasons are possible, because RefusedNow does not ask the servers.
func (all *Pools) RefusedNow(next *config.Config) (reasons []string) {
	for _, name := range slices.Sorted(maps.Keys(all.cfg().ReplacedPools(next))) {
		before, after := all.cfg().Pools[name], next.Pools[name]
		if !before.Reroutes() || config.SameRefuge(before, after) || all.cfg().Topology.Shared() {
			continue
		}
		for _, n := range after.Nodes {
			if state := all.stateOf(name, n.Name); before.HasServer(n) && state != "up" {
				reasons = append(reasons, cannotFreeze(name, topology.Refusal{Reason: "node " + n.Name + " is " + state}).Error())
				break
			}
		}
	}
	return reasons
}

// cannotFreeze returns the error for a pool that cannot stop rerouting because of err.
func cannotFreeze(pool string, err error) error {
	if refusal := (topology.Refusal{}); errors.As(err, &refusal) {
		return fmt.Errorf("pool %s: the settings on_node_down and refuge_database can only change while all servers are in use, because otherwise, clients could read old values. But %s. "+
			"Correct this first, or remove the server from nodes with another reload", pool, refusal.Reason)
	}
	return fmt.Errorf("pool %s: the settings on_node_down and refuge_database cannot change now, because the pool does not respond: %w. Try again", pool, err)
}

// endRerouting ends the rerouting of a pool that a reload replaces or removes. The result is the same as from reroutingPool.end.
// It is nil if the pool does not reroute. moved is Change.moved.
func (all *Pools) endRerouting(ctx context.Context, name string, moved map[poolNode]bool) *topology.Final {
	r := all.servers().rerouting[name]
	if r == nil {
		return nil
	}
	if alone, ok := r.Rerouter.(*rerouting.Sole); ok {
		alone.Leave(ctx, all.cfg().Pools[name], func(node string) bool { return moved[poolNode{name, node}] })
	}
	return r.end()
}

// If this proxy decides alone where the keys of a pool are, the names of its connections to the pool's servers show whether another
// proxy is connected. A later version of the pool uses other names, so that connections of the earlier version are closed.
// nameConns gives the connections such a name. first is the number of the pool's first server.
func (all *Pools) nameConns(s *servers, first int) {
	all.connNames++
	for _, opt := range s.options[first:] {
		opt.ClientName = topology.NamePrefix + all.incarnation + "." + strconv.Itoa(all.connNames)
	}
}

// connName returns the name of separate connections to the servers of a pool. With this name, a rerouter does not mistake them for
// the connections of another proxy.
func (all *Pools) connName(cfg *config.Pool) string {
	if cfg.Reroutes() {
		return topology.NamePrefix + topology.FollowerName
	}
	return topology.NamePrefix + all.incarnation
}

// startTimeout is how long Ringmain waits for a pool that reroutes. After this time, commands on its keys return errors.
const startTimeout = 3 * time.Second

// Await waits until the pools that reroute are in use, but at most for startTimeout.
func (all *Pools) Await() {
	timeout := time.After(startTimeout)
	for _, r := range all.servers().rerouting {
		select {
		case <-r.InUse():
		case <-timeout:
			return
		}
	}
}

// startRerouting begins to reroute a pool that a reload has added or replaced. It waits until the pool is in use, but at most for
// startTimeout. Until then, commands on the pool's keys wait.
func (all *Pools) startRerouting(ctx context.Context, name string, r *reroutingPool) {
	all.background(r.run)
	timeout := time.NewTimer(startTimeout)
	defer timeout.Stop()
	select {
	case <-r.InUse():
		return
	case <-ctx.Done():
	case <-timeout.C:
	}
	scope, _ := all.servers().snapshot.ScopeOf(name)
	all.onAllLoops(ctx, func(core *proxy.Core) { core.Servers.RefuseUnserved(scope) })
}

// unserved returns the servers of all pools that reroute. These servers must not be used until event loops use the
// first view of their pool.
func (all *Pools) unserved(s *servers) (list []int32) {
	for i, server := range s.snapshot.Servers {
		if all.cfg().Pools[server.Pool].Reroutes() && server.Name != "" {
			list = append(list, int32(i))
		}
	}
	return list
}
