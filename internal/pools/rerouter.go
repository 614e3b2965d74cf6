package pools

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"ringmain/internal/admin"
	"ringmain/internal/backend"
	"ringmain/internal/config"
	"ringmain/internal/pools/topology"
	"ringmain/proxy"
	proxyservers "ringmain/proxy/servers"
	"ringmain/router"
)

// rerouter executes the decisions of the topology.Controller of a pool. It implements
// topology.World.
type rerouter struct {
	pools      *Pools
	controller *topology.Controller
	scope      router.Scope
	first      int // index of the pool's first server
	pool       string
	refuge     int      // the number of the refuge database
	isFirst    bool     // the pool did not reroute before the reload that made this rerouter
	nodes      []string // names of the servers
	addresses  []string // addresses of the servers
	control    control
	ctx        context.Context // the context of the method run
	wake       chan struct{}
	served     chan struct{}          // closed when the first view is in use
	ended      atomic.Pointer[string] // the reason why rerouting has ended; nil if it has not
}

// handover is what a reload tells the rerouter that it starts. It is empty when the process starts.
type handover struct {
	previous *topology.Final // the last state of the pool's earlier rerouter, or nil
	forced   bool            // see topology.Settings.Forced
}

// buildRerouter prepares the rerouter of a pool. The rerouter does nothing until its method run is called.
func (all *Pools) buildRerouter(s *servers, name string, pool *config.Pool, from handover) *rerouter {
	previous := from.previous
	scope, _ := s.snapshot.ScopeOf(name)
	r := &rerouter{pools: all, pool: name, refuge: pool.RefugeDatabase, isFirst: previous != nil && !previous.HasRerouted(), scope: scope, first: int(s.snapshot.AllPlaces(scope).First), control: control{loop: all.loops[0].Loop},
		wake: make(chan struct{}, 1), served: make(chan struct{})}
	set := topology.Settings{
		Pool: name, Refuge: pool.RefugeDatabase, Flush: pool.OnNodeReturn == "flush", MaxOut: func(n int) int { return n * pool.Health.MaxDownPercent / 100 },
		Placement: placementOf(pool), Previous: previous, Interval: time.Duration(pool.Health.Interval), Log: all.log, StatusChanged: r.statusChanged,
		Ended: func(reason string) { r.ended.Store(&reason) }, Forced: from.forced,
		Ask: func(address string) topology.Process {
			return all.asker(r.ctx, name, pool, s.certificates[name])(address)
		},
		Owner: func([]topology.Listed) (func(key []byte) int, error) { // the list is always the one in s
			return func(key []byte) int { return int(s.snapshot.Home(scope, key).Server) - r.first }, nil
		},
	}
	set.Incarnation = strings.TrimPrefix(s.options[r.first].ClientName, topology.NamePrefix)
	for i, n := range pool.Nodes {
		set.Servers = append(set.Servers, topology.Listed{Name: n.Name, Address: s.options[r.first+i].Address, Weight: n.Weight})
		opt := s.options[r.first+i]
		all.health.markUnused(r.first + i)
		r.addresses = append(r.addresses, opt.Address)
		r.nodes = append(r.nodes, n.Name)
		opt.Changed = func() {
			r.controller.ProcessChanged(i)
			r.wakeUp()
		}
	}
	r.controller = topology.New(set, r)
	return r
}

func (r *rerouter) inUse() <-chan struct{} { return r.served }

// isServed reports whether the first view is in use.
func (r *rerouter) isServed() bool {
	select {
	case <-r.served:
		return true
	default:
		return false
	}
}

// run runs the controller until ctx ends.
func (r *rerouter) run(ctx context.Context) error {
	r.ctx = ctx
	if r.control.open(ctx, controlOptions(r.pools.servers().options[r.first:][:len(r.addresses)])) {
		r.controller.Run()
		r.control.close()
	}
	return nil
}

// If the controller is waiting in the method World.Wait, wakeUp ends this wait.
func (r *rerouter) wakeUp() {
	select {
	case r.wake <- struct{}{}:
	default:
	}
}

// healthChanged tells the controller why a server is down. If the server is up, down is "". If the
// controller is waiting for a reply from a server that is down, SetDown ends this wait, so that the
// controller can react.
func (r *rerouter) healthChanged(ctx context.Context, server int, down string) {
	k := server - r.first
	r.control.onServer(ctx, k, func(s *backend.Server) { s.SetDown(down) })
	r.controller.HealthChanged(k, down)
	r.wakeUp()
}

// reached implements the interface rerouting. It makes the controller's connection lead to the new process, too.
func (r *rerouter) reached(ctx context.Context, server int, address, runID string) {
	r.control.onServer(ctx, server-r.first, func(s *backend.Server) { s.ProcessChanged(address, runID, false) })
}

// statusChanged publishes the state of a server.
func (r *rerouter) statusChanged(server int, s topology.Status) {
	r.pools.health.setStatus(r.first+server, s)
}

// view implements the interface rerouting.
func (r *rerouter) view() *admin.View { return nil }

// differs implements the interface rerouting.
func (r *rerouter) differs() string { return "" }

// slot implements the interface rerouting.
func (r *rerouter) slot(node string) int { return slices.Index(r.nodes, node) }

// ChangeList implements the interface controls.
func (r *rerouter) ChangeList(context.Context, topology.ListChange) error {
	return admin.Refused("pool %q: topology.store is local, so the list of servers is pools.%s.nodes in the configuration: change it there, then run ringmain reload", r.pool, r.pool)
}

// trouble implements the interface rerouting.
func (r *rerouter) trouble() string { return endedBecause(r.ended.Load()) }

// endedBecause says why rerouting has ended, and what to do. It returns "" if reason is nil.
func endedBecause(reason *string) string {
	if reason == nil {
		return ""
	}
	return "rerouting has ended: " + *reason + "; correct this, then restart Ringmain"
}

// Drain implements the interface controls.
func (r *rerouter) Drain(ctx context.Context, server int) error {
	return r.nameNode(server, r.controller.Drain(ctx, server, r.wakeUp))
}

// Undrain implements the interface controls.
func (r *rerouter) Undrain(ctx context.Context, server int) error {
	return r.nameNode(server, r.controller.Undrain(ctx, server, r.wakeUp))
}

// Adopt implements the interface controls.
func (r *rerouter) Adopt(ctx context.Context, empty bool) error {
	err := r.controller.Adopt(ctx, empty, r.wakeUp)
	if refusal := (topology.Refusal{}); errors.As(err, &refusal) {
		return admin.Refused("pool %q: %s", r.pool, refusal.Reason)
	}
	return r.explainWithdrawal(err)
}

// explainWithdrawal turns topology.ErrWithdrawn into a refusal. Other errors stay as they are.
func (r *rerouter) explainWithdrawal(err error) error {
	if errors.Is(err, topology.ErrWithdrawn) {
		return admin.Refused("pool %q: %v", r.pool, err)
	}
	return err
}

// nameNode adds the names of the node and the pool to a Refusal of the controller.
func (r *rerouter) nameNode(server int, err error) error {
	if refusal := (topology.Refusal{}); errors.As(err, &refusal) {
		return admin.Refused("node %q of pool %q %s", r.nodes[server], r.pool, refusal.Reason)
	}
	return r.explainWithdrawal(err)
}

// Now implements topology.World.
func (r *rerouter) Now() time.Time { return time.Now() }

// Wait implements topology.World.
func (r *rerouter) Wait(until time.Time) bool {
	timer := time.NewTimer(time.Until(until))
	defer timer.Stop()
	select {
	case <-r.wake:
	case <-timer.C:
	case <-r.ctx.Done():
	}
	return r.ctx.Err() == nil
}

// Call implements topology.World.
func (r *rerouter) Call(server, database int, args ...string) ([]byte, error) {
	return r.control.call(r.ctx, server, database, args...)
}

// TakeOut implements topology.World.
func (r *rerouter) TakeOut(server int, reason string) {
	r.pools.onAllLoops(r.ctx, func(c *proxy.Core) { c.Servers.TakeOut(r.first+server, reason) })
}

// Hold implements topology.World.
func (r *rerouter) Hold(server int, prepared router.View, vacated []topology.Vacated) {
	var places []router.Place
	for _, l := range vacated {
		places = append(places, router.Place{Server: int32(r.first + l.Server), Database: prepared.Refuge, Rerouted: l.Refuge})
	}
	settled := make(chan struct{}, len(r.pools.loops))
	r.pools.postToAllLoops(r.ctx, func(c *proxy.Core) {
		c.Servers.Hold(r.scope, r.first+server, prepared, places, func() { settled <- struct{}{} })
	})
	for range r.pools.loops {
		select {
		case <-settled:
		case <-r.ctx.Done():
		}
	}
}

// Serve implements topology.World. If ctx has ended, Serve does nothing: TakeOut and Hold have possibly returned
// before all event loops stopped using the old places.
func (r *rerouter) Serve(next router.View, uses []topology.Use) {
	if r.ctx.Err() != nil {
		return
	}
	servers := make([]proxyservers.Use, len(uses))
	for i, u := range uses {
		servers[i] = proxyservers.Use{Down: u.Down, RunID: u.RunID, Address: r.addresses[i]}
	}
	r.pools.onAllLoops(r.ctx, func(c *proxy.Core) { c.Servers.Serve(r.scope, next, r.first, servers) })
	if !r.isServed() {
		close(r.served)
	}
}

// TakeMissed implements topology.World.
func (r *rerouter) TakeMissed(server int) topology.Missed {
	return r.pools.takeMissed(r.ctx, r.first+server)
}

// takeMissed takes what all event loops have recorded for the server with this number.
func (all *Pools) takeMissed(ctx context.Context, server int) topology.Missed {
	parts := make(chan proxyservers.Missed, len(all.loops))
	all.onAllLoops(ctx, func(c *proxy.Core) { parts <- c.Servers.TakeMissed(server) })
	whole := topology.Missed{Incomplete: len(parts) < len(all.loops)} // if ctx has ended, some loops take their keys later
	for range len(parts) {
		p := <-parts
		whole.Keys = append(whole.Keys, p.Keys...)
		whole.Incomplete, whole.Flushed = whole.Incomplete || p.Incomplete, whole.Flushed || p.Flushed
		whole.Undeclared = whole.Undeclared || p.Undeclared
	}
	return whole
}

// ForgetMissed implements topology.World.
func (r *rerouter) ForgetMissed(server int) {
	r.pools.onAllLoops(r.ctx, func(c *proxy.Core) { c.Servers.ForgetMissed(r.first + server) })
}
