package pools

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"ringmain/health"
	"ringmain/internal/config"
	"ringmain/internal/fleet"
	"ringmain/internal/fleet/presence"
	"ringmain/internal/peers"
	"ringmain/internal/pools/direct"
	"ringmain/internal/state"
	"ringmain/internal/store"
	"ringmain/internal/topology/rerouting"
)

// This file tells load balancers and Sentinel listeners whether this proxy can serve keys.

// ServesKeys reports whether this proxy can serve any key of any pool.
func (all *Pools) ServesKeys() bool {
	for _, p := range all.current.Load().pools {
		if p.reach().Serves {
			return true
		}
	}
	return false
}

// reach is from the permits in a fleet, and otherwise from the states of the primaries.
func (p *pool) reach() (r presence.Reach) {
	if f, inFleet := p.rerouter.(*fleet.Fleet); inFleet {
		return f.Reach()
	}
	for slot, m := range p.members() {
		if m.Name == "" || m.replica {
			continue
		}
		r.Servers++
		switch code := m.condition.Code; {
		case m.State == health.Up && p.checks.unanswered[slot].Load() && p.Options[slot].Facts.Slow():
			r.Excused++
		case m.State == health.Up:
			r.Serves = true
		case code == state.NoAnswer || code == state.Unreachable:
			r.Silent++
		}
	}
	return r
}

// Charge says what the tenures of a named listener depend on. It is comparable.
type Charge struct {
	// Pool is the pool whose state decides, or "" if no other proxy can serve the listener's keys, so that it needs no tenures.
	Pool string
	// Member is set if this proxy is a member of that pool's fleet.
	Member bool
}

// ChargeOf returns the Charge of a listener in the configuration in force, and the pools that its clients can use. Of several, the first
// one in a fleet decides, or else the default pool.
func (all *Pools) ChargeOf(l config.Listener) (c Charge, names []string) {
	now := all.current.Load()
	names = []string{l.Pool}
	if l.Pool == "" {
		names[0] = now.Config.PoolFor("")
		for _, r := range now.Config.Routes {
			names = append(names, r.Pool)
		}
	}
	for _, name := range names {
		if _, inFleet := now.pools[name].rerouter.(*fleet.Fleet); inFleet {
			return Charge{Pool: name, Member: all.store != nil}, names
		}
	}
	isShared := func(name string) bool {
		return !now.Config.Topology.SoleProxy && !now.Config.Pools[name].IsManaged() && now.Config.Pools[name].Embedded == 0
	}
	if i := slices.IndexFunc(names, isShared); i >= 0 {
		c.Pool = names[i]
	}
	return c, names
}

// Watch returns a new presence.Watch for a Charge with a pool. changed is presence.Settings.Changed.
func (all *Pools) Watch(c Charge, changed func()) *presence.Watch {
	set := presence.Settings{World: all.world, Pool: watched{all, c.Pool}, Incarnation: all.incarnation, Changed: changed, Log: all.log.With("pool", c.Pool)}
	if c.Member {
		name := "sentinels/" + c.Pool
		set.Register, set.Refresh = all.store.Register(name), store.InMemory(all.store, name)
		set.Reign = func() uint64 { return store.Reign(all.store) }
		set.Addresses = presence.MachineAddresses
		set.LivenessRegister = func(number int) store.Register {
			return store.InMemory(all.store, fmt.Sprintf("pulse-%d/%s", number, c.Pool))
		}
	}
	return presence.New(set)
}

// watched is the current version of a pool, which a reload may have removed. It implements presence.Pool.
type watched struct {
	all  *Pools
	name string
}

// Reach implements presence.Pool.
func (w watched) Reach() presence.Reach {
	if p := w.all.pool(w.name); p != nil {
		return p.reach()
	}
	return presence.Reach{}
}

// planned returns the pool with the nodes in its fleet's plan, of which there may be none.
func (w watched) planned() (*pool, []state.Listed) {
	p := w.all.pool(w.name)
	if p == nil {
		return nil, nil
	}
	if f, inFleet := p.rerouter.(*fleet.Fleet); inFleet && f.Plan() != nil {
		return p, f.Plan().List()
	}
	return p, nil
}

// Host implements presence.Pool. It prefers an address that other machines can reach, because a machine's own name often stands for a
// loopback address.
func (w watched) Host(ctx context.Context) (loopback string) {
	p, list := w.planned()
	if p != nil && list == nil {
		list = rerouting.ListOf(p.Config())
	}
	for _, s := range list {
		for _, address := range s.Servers() {
			own := host{p}.AddressToward(ctx, []state.Listed{{Name: s.Name, Address: address}})
			switch ip, err := netip.ParseAddr(own); {
			case err != nil:
			case ip.IsLoopback():
				loopback = own
			default:
				return own
			}
		}
	}
	return loopback
}

// Evict implements presence.Pool.
func (w watched) Evict(ctx context.Context, incarnation string) error {
	p, list := w.planned()
	var addresses []string
	for _, s := range list {
		if s.Name != "" {
			addresses = append(addresses, s.Address)
		}
	}
	errs := make([]error, len(addresses))
	direct.Each(w.all.world, addresses, func(i int) {
		errs[i] = killPlanned(ctx, p.access.Load(), addresses[i], incarnation)
	})
	return errors.Join(errs...)
}

// killPlanned closes a server's connections for the commands of a process in a fleet, except for subscriptions.
func killPlanned(ctx context.Context, a *direct.Access, address, incarnation string) error {
	clients, err := a.Words(ctx, address, "CLIENT", "LIST")
	for _, c := range peers.ConnsIn(clients) {
		if err == nil && c.Kind == peers.Planned && c.Owner == incarnation && !c.Subscribes {
			_, err = a.Words(ctx, address, "CLIENT", "KILL", "ID", c.ID)
		}
	}
	if err != nil {
		return fmt.Errorf("%s: %w", address, err)
	}
	return nil
}
