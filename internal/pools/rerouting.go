package pools

import (
	"cmp"
	"context"
	"slices"
	"time"

	"ringmain/health"
	"ringmain/internal/config"
	"ringmain/internal/fleet"
	"ringmain/internal/pace"
	"ringmain/internal/peers"
	"ringmain/internal/pools/copies"
	"ringmain/internal/pools/direct"
	"ringmain/internal/pools/follow"
	"ringmain/internal/state"
	"ringmain/internal/topology"
	"ringmain/internal/topology/coordination"
	"ringmain/internal/topology/layout"
	"ringmain/internal/topology/rerouting"
	"ringmain/proxy"
	"ringmain/proxy/servers"
	"ringmain/router"
)

// openRerouter prepares the rerouter of a pool that no event loop has yet.
func (p *pool) openRerouter(from rerouting.Handover) {
	all, l := p.all, p.Layout()
	if all.first == nil { // a later version of a pool has other names for its connections, so that those of earlier versions are closed
		all.versions++
		for _, opt := range p.Options {
			opt.ClientName = peers.WithVersion(opt.ClientName, all.versions)
		}
	}
	set := rerouting.Settings{Name: p.name, Pool: host{p}, World: all.world, Snapshot: l.Snapshot(), Options: p.Options, Loop: all.loops.list[0].Loop, Incarnation: all.incarnation, Log: all.log}
	set.Sentinels, set.Routing, set.NeedsRewrite = p.sentinels(), p.routing(), p.files.NeedsRewrite
	if p.Config().Reroutes() {
		for _, opt := range p.Options {
			opt.Explain = host{p}.blameEviction
		}
	}
	if all.patternWatch != nil {
		set.CheckNumbers = p.checkNumbers
	}
	if l.Source == layout.Fleet {
		set.MaxMembers = all.maxMembers
		set.AcceptsOtherLists = func() bool { return all.cfg().Accepts(config.OtherLists) }
		f := fleet.New(set, all.store, all.member, all.release)
		f.ComparePasswords(all.logins)
		f.LeaveAfter(all.loops.ctx)
		if all.patternWatch != nil {
			f.SharePatterns(host{p})
		}
		p.rerouter = f
	} else {
		p.rerouter = rerouting.NewSole(set, from)
	}
	p.rerouting = all.newTask()
}

// endRerouting is a part of pool.stop.
func (p *pool) endRerouting(c *Change) (final *topology.Final) {
	var next *config.Pool
	if c != nil {
		next = c.Next.Pools[p.name]
	}
	if alone, ok := p.rerouter.(*rerouting.Sole); ok {
		alone.Leave(p.all.loops.ctx, next, func(node string) bool { return c.keeps[p.name] || c.Moved[copies.Node{Pool: p.name, Name: node}] })
		p.rerouting.stop()
		final = alone.Controller().Final()
	} else if p.rerouting != nil {
		p.rerouting.stop()
	}
	if before := p.Config(); next != nil && next.IsManaged() && !config.SameRefuge(before, next) {
		l := rerouting.LayoutOf(before)
		placed := &l
		if !c.isMovable(p.name) {
			placed = nil
		}
		final = topology.WithoutMarkers(final, l.Servers, placed, func(s state.Listed) bool { return slices.Contains(c.Unsearched[p.name], s.Name) })
		if !before.IsManaged() { // a managed pool also reaches servers that it does not use
			for _, m := range p.members() {
				final.HasReached(m.facts.Process())
			}
		}
	}
	return final
}

// startTimeout is how long Ringmain waits for a pool that reroutes. After this time, commands on its keys return errors.
const startTimeout = 3 * time.Second

// Await waits until the pools that have just begun to reroute are in use, but at most for startTimeout. Until then, commands on their
// keys wait.
func (all *Pools) Await() {
	ctx, cancel := all.world.WithTimeout(all.loops.ctx, startTimeout)
	defer cancel()
	for _, p := range all.starting {
		if !all.world.Wait(ctx, pace.Never, p.rerouter.InUse()) {
			all.loops.each(all.loops.ctx, func(core *proxy.Core) { core.Servers.RefuseUnserved(p.Layout().Scope) })
		}
	}
	all.starting = nil
}

// host is a pool as its rerouter sees it. It implements rerouting.Pool.
type host struct{ *pool }

func (h host) Count() int { return h.all.loops.Loops() }

func (h host) OnLoops(ctx context.Context, f func(*servers.Set)) {
	h.all.loops.each(ctx, func(c *proxy.Core) { f(&c.Servers) })
}

func (h host) Await(ctx context.Context, f func(*servers.Set, func())) {
	h.all.loops.await(ctx, func(c *proxy.Core, done func()) { f(&c.Servers, done) })
}

func (h host) Relist(l state.Layout, commit func(*router.Listing, []int)) (left []int, err error) {
	return h.Follow(l, h.all.world.Now(), commit)
}

func (h host) Listing(l state.Layout) (*router.Listing, error) {
	step, err := h.StepTo(l, h.all.world.Now())
	if err != nil {
		return nil, err
	}
	return step.Listing(), nil
}

func (h host) Status(slot int) state.Status {
	s := h.checks.status(slot)
	return state.Status{
		InUse: s.State == health.Up, Rerouted: s.rerouted, Reason: s.Reason, Since: s.Since, Holdings: s.holdings, Replication: s.replication,
		Condition: s.condition,
	}
}

func (h host) SetStatus(slot int, s state.Status) { h.checks.setStatus(slot, s) }

func (h host) Trust(slot int) { h.checks.monitor.Trust(slot) }

// Distrust implements rerouting.Pool.
func (h host) Distrust(slot int) { h.checks.monitor.Distrust(slot) }

func (h host) Ask(ctx context.Context, address string) topology.Process {
	return h.access.Load().Process(ctx, address)
}

func (h host) SetAliases(ctx context.Context, own map[string]string) {
	h.access.Load().Aliases.Set(own)
	h.checks.configure(ctx)
}

func (h host) Dissenter() func(string) (string, bool) {
	return follow.Dissenter(h.all.cfg(), h.all.incarnation)
}

func (h host) MayHaveOwnStore() bool {
	cfg := h.all.cfg()
	return cfg.Topology.OnQuorum() || cfg.Topology.InRaft() && (len(cfg.Topology.Raft.Members) <= 1 || len(cfg.URLs) > 0)
}

func (h host) FindCoordinator(ctx context.Context, list []state.Listed) (address string) {
	_, addresses := serversIn(list)
	found := make([]string, len(addresses))
	direct.Each(h.all.world, addresses, func(i int) {
		clients, _ := h.access.Load().Words(ctx, addresses[i], "CLIENT", "LIST") // the others tell if this server does not
		found[i] = coordination.RunningCoordinatorIn(clients)
	})
	return cmp.Or(found...)
}

func (h host) AddressToward(ctx context.Context, list []state.Listed) string {
	ctx, cancel := h.all.world.WithTimeout(ctx, 250*time.Millisecond)
	defer cancel()
	for _, s := range list {
		if network, _ := health.SplitAddress(s.Address); s.Name == "" || network != "tcp" {
			continue
		}
		if own := h.all.world.AddressToward(ctx, s.Address); own != "" {
			return own
		}
	}
	return ""
}
