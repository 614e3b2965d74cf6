package pools

import (
	"context"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"ringmain/health"
	"ringmain/internal/config"
	"ringmain/internal/pools/discovery"
	"ringmain/proxy"
	"ringmain/router"
)

// dnsNames has the DNS names from the configuration of a pool, and the server slots for the addresses of these names.
type dnsNames struct {
	*discovery.Names
	scope router.Scope
	slots *discovery.Slots
}

const (
	// lookUpTimeout limits the look-up of a name. startLookUpTimeout is how long Ringmain waits for all names when it
	// starts.
	lookUpTimeout      = 5 * time.Second
	startLookUpTimeout = 2 * time.Second
)

// buildDNS looks up the DNS names of all pools that use discovery with DNS. If a name does not resolve in time, Ringmain
// looks it up again later.
func (all *Pools) buildDNS(s *servers) error {
	var lookUps sync.WaitGroup
	for name, pool := range all.cfg().Pools {
		if !pool.ByDNS() {
			continue
		}
		scope, _ := s.snapshot.ScopeOf(name)
		n := &dnsNames{all.newNames(name, pool), scope, discovery.NewSlots(discovery.MaxAddresses)}
		s.dns[name] = n
		lookUps.Go(func() {
			ctx, cancel := context.WithTimeout(context.Background(), startLookUpTimeout)
			defer cancel()
			n.Ask(ctx)
		})
	}
	lookUps.Wait()
	for name, n := range s.dns {
		if len(n.Addresses()) == 0 {
			continue
		}
		c, err := n.assign(s.snapshot, n.Addresses())
		if err != nil {
			return err
		}
		s.snapshot = s.snapshot.WithListing(n.scope, c.list)
		all.log.Info("servers found in DNS", "pool", name, "servers", strings.Join(n.Addresses(), " "))
	}
	return nil
}

// lookUp looks up the names of a new pool. It does not set the field scope of the result. If the names do not resolve in
// time, Ringmain looks them up again later.
func (all *Pools) lookUp(ctx context.Context, name string, pool *config.Pool) *dnsNames {
	n := &dnsNames{Names: all.newNames(name, pool), slots: discovery.NewSlots(discovery.MaxAddresses)}
	ctx, cancel := context.WithTimeout(ctx, startLookUpTimeout)
	defer cancel()
	n.Ask(ctx)
	n.slots.Take(time.Now(), n.Addresses())
	return n
}

// servers returns the servers of a new pool. The index of a server in the result is its server slot. This holds until a
// server leaves the pool.
func (n *dnsNames) servers() (list []router.Server) {
	n.slots.Each(func(_ int, address string) {
		list = append(list, router.Server{Name: address, Address: address, Weight: 1})
	})
	return list
}

// newNames returns a discovery.Names. It looks up the DNS names that the pool has as the addresses of its nodes.
func (all *Pools) newNames(name string, pool *config.Pool) *discovery.Names {
	settings := discovery.NameSettings{
		Resolver: resolver(pool.DNS.Server), Interval: time.Duration(pool.DNS.Interval), Timeout: lookUpTimeout, Log: all.log.With("pool", name),
	}
	for _, n := range pool.Nodes {
		settings.Names = append(settings.Names, n.Address)
	}
	return discovery.NewNames(settings)
}

// resolver returns a resolver that asks the DNS server at this address. If server is "", the resolver asks the DNS
// servers of the operating system.
func resolver(server string) *net.Resolver {
	if server == "" {
		return &net.Resolver{}
	}
	return &net.Resolver{PreferGo: true, Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
		var d net.Dialer
		return d.DialContext(ctx, network, server)
	}}
}

// listChange is a change to the list of a pool's servers.
type listChange struct {
	list      *router.Listing
	joined    []router.Slot // the new servers
	left      []int         // slots of the removed servers
	leftNames []string      // names or addresses of the removed servers
}

// assign gives each address a server slot, and returns how this changes the list of servers.
func (n *dnsNames) assign(snapshot *router.Snapshot, addresses []string) (c listChange, err error) {
	var joined []int
	joined, c.left, c.leftNames = n.slots.Take(time.Now(), addresses)
	var slots []router.Slot
	n.slots.Each(func(i int, address string) {
		slot := router.Slot{Index: i, Name: address, Address: address, Weight: 1}
		slots = append(slots, slot)
		if slices.Contains(joined, i) {
			c.joined = append(c.joined, slot)
		}
	})
	c.list, err = snapshot.List(n.scope, slots)
	return c, err
}

// If a server is no longer in DNS, commands for this server fail with the reason goneReason.
const goneReason = "is gone: no name of the pool resolves to its address any more"

// watchDNS makes Ringmain update the servers of a pool whenever DNS returns other addresses for the pool's names.
func (h *checker) watchDNS(w *poolCheck, n *dnsNames) {
	w.monitor.Probe = func(ctx context.Context, k int) health.Outcome {
		if w.probers[k].Load() != nil {
			return h.probe(ctx, w, k)
		}
		return health.Outcome{Kind: health.Failed, Reason: n.Unknown()}
	}
	for _, i := range w.indices {
		opt := h.servers().options[i]
		suspect := opt.Suspect
		opt.Suspect = func(refused bool) {
			suspect(refused)
			n.Soon()
		}
	}
	n.Changed = func(ctx context.Context, addresses []string) { h.useAddresses(ctx, w, n, addresses) }
	w.follow = n.Run
}

// useAddresses replaces the list of a pool's servers by the addresses in DNS. All event loops stop using the old list
// before any of them uses the new one.
func (h *checker) useAddresses(ctx context.Context, w *poolCheck, n *dnsNames, addresses []string) {
	c, err := n.assign(h.servers().snapshot, addresses)
	if err != nil { // should not happen: the configuration and MaxAddresses limit the list
		h.pools.log.Error("cannot use the servers that DNS lists", "pool", h.servers().options[w.indices[0]].Pool, "cause", err)
		return
	}
	h.replaceServers(ctx, w, c, "was found in DNS", func(joined []int) {
		h.pools.onAllLoops(ctx, func(core *proxy.Core) { core.Servers.HoldPool(n.scope) })
		if ctx.Err() != nil { // stop here, because some event loops may still use the old list
			return
		}
		h.pools.onAllLoops(ctx, func(core *proxy.Core) { core.Servers.Relist(n.scope, c.list, joined, goneReason) })
	})
}

// replaceServers changes the list of a pool's servers, in three steps:
//   - The health checks of the removed servers end.
//   - useList makes the event loops use the new list. It gets the indices of the new servers in servers.all.
//   - The health checks of the new servers begin. Until its first check, a new server counts as up, and a
//     new replica counts as down. reason explains this state.
func (h *checker) replaceServers(ctx context.Context, w *poolCheck, c listChange, reason string, useList func(joined []int)) {
	for _, k := range c.left {
		w.monitor.Retire(ctx, k)
		w.setProber(k, nil)
		h.servers().options[w.indices[k]].Facts.Reset()
	}
	var joined []int
	for _, slot := range c.joined {
		joined = append(joined, w.indices[slot.Index])
	}
	useList(joined)
	h.updateNames(w, c)
	for _, slot := range c.joined {
		h.beginChecks(ctx, w, slot, reason)
	}
	if len(c.joined)+len(c.left) > 0 {
		h.pools.keysMoved()
		h.pools.log.Info("servers have changed", "pool", h.servers().options[w.indices[0]].Pool, "came", slotNames(c.joined), "gone", strings.Join(c.leftNames, " "))
	}
}

// beginChecks begins the health checks of a new server. Until the first check, reason explains the state of the server.
func (h *checker) beginChecks(ctx context.Context, w *poolCheck, slot router.Slot, reason string) {
	i := w.indices[slot.Index]
	replace := w.monitor.Replace
	if h.servers().isReplica(i) {
		replace = w.monitor.ReplaceUnproven
	}
	replace(ctx, slot.Index, reason, func(v health.Verdict) {
		h.mu.Lock()
		h.statuses[i] = status{Verdict: v}
		h.mu.Unlock()
		h.availability.reset(i)
		if slot.Address != "" {
			w.setProber(slot.Index, h.prober(i, slot.Address))
		}
	})
}

// slotNames returns the names of the servers in these slots, for the log.
func slotNames(slots []router.Slot) string {
	var names []string
	for _, slot := range slots {
		names = append(names, slot.Name)
	}
	return strings.Join(names, " ")
}

// updateNames updates h.names and h.addresses after a change of the list.
func (h *checker) updateNames(w *poolCheck, c listChange) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, k := range c.left {
		h.names[w.indices[k]], h.addresses[w.indices[k]] = "", ""
	}
	for _, slot := range c.joined {
		h.names[w.indices[slot.Index]], h.addresses[w.indices[slot.Index]] = slot.Name, slot.Address
	}
}

// setProber replaces the prober of a server. k is the server's index in the pool. If next is nil, the server is no
// longer checked.
func (w *poolCheck) setProber(k int, next *prober) {
	if old := w.probers[k].Swap(next); old != nil {
		_ = old.Close() // an error does not matter, because no request is pending
	}
}
