package pools

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"ringmain/health"
	"ringmain/internal/api"
	"ringmain/internal/backend"
	"ringmain/internal/hostname"
	"ringmain/internal/pace"
	"ringmain/internal/peers"
	"ringmain/internal/pools/direct"
	"ringmain/internal/serverinfo"
	"ringmain/internal/state"
	"ringmain/internal/topology/layout"
	"ringmain/internal/topology/rerouting"
	"ringmain/proxy"
	"ringmain/router"
)

// usageInterval keeps the servers' own figures cheap for an idle proxy with many servers.
const usageInterval = 5 * time.Second

// unusedKey is health.Target.UnusedKey. Clients cannot use its prefix.
const unusedKey = "__ringmain:absent"

// prober checks the server at one address.
type prober struct {
	*health.Prober
	server layout.Server
	// mu is locked during a probe, because a check of the server can begin while an earlier check is still running.
	mu    waitingLock
	runID string // from the latest successful probe
	made  time.Time
	tried bool // see tryNeeds
	// wasHidden is set while its connection may still have the name from the time of pool.hides.
	wasHidden bool
	// givesNoHints is set once the server has refused the question of Sidecar.probed.
	givesNoHints bool
	// fileChecked is the time of the figures that checkFile has last acted on.
	fileChecked time.Time

	usage atomic.Pointer[health.Usage] // nil if the server reports none; readers need not wait for mu
	keys  atomic.Int64                 // the latest number of keys in usage, or 0
	// clockError is that of health.Found, or 0 after a failed probe.
	clockError atomic.Int64

	lastProbe atomic.Pointer[lastProbe] // nil before the first probe
	trial     tlsTrial
	// hasSucceeded is set once a probe has, and hasEnded once any probe is over, with all that follows from it.
	hasSucceeded, hasEnded atomic.Bool

	limits atomic.Pointer[serverLimits] // nil until the server has been asked

	// These are nil before the first search.
	outsiders  atomic.Pointer[outsiderSearch]
	dissenters atomic.Pointer[dissenterSearch]
}

// waitingLock is a mutex whose owner may wait, see pace.World.
type waitingLock struct {
	world pace.World
	free  chan struct{}
}

func newWaitingLock(w pace.World) waitingLock {
	l := waitingLock{w, make(chan struct{}, 1)}
	l.Unlock()
	return l
}

func (l waitingLock) Lock()   { l.world.Wait(context.Background(), pace.Never, l.free) }
func (l waitingLock) Unlock() { l.free <- struct{}{} }

func (l waitingLock) TryLock() bool {
	select {
	case <-l.free:
		return true
	default:
		return false
	}
}

// newProber returns a prober with the current settings of the pool, or nil if the server has no address or the World no probers.
func (h *checks) newProber(slot int, server layout.Server) *prober {
	if server.Address == "" {
		return nil
	}
	a, l := h.pool.access.Load(), h.pool.Layout()
	t, cfg := a.Target(server.Address), a.Config
	t.Replica, t.AnyRole, t.Writable = l.IsReplica(slot), cfg.ByCluster(), cfg.Reroutes()
	t.UsageInterval = usageInterval
	if cfg.Reroutes() {
		t.UnusedKey = unusedKey
	}
	t.ReadOnly = !cfg.IsManaged() && (!cfg.BySentinel() || t.Replica)
	if l.Source != layout.Fleet { // health checks change nothing, so a coordinator need not close their connections
		t.ClientName = h.pool.Options[slot].ClientName
	}
	hides := h.pool.hides()
	if hides {
		shown := peers.IncarnationIn(t.ClientName)
		t.ClientName, t.NameSuffix = peers.Name(""), func() string {
			if h.pool.hides() {
				return peers.FollowerName
			}
			return shown
		}
	}
	if cfg.UsesListedServers() { // a badge takes the place of the label
		t.ClientName = h.pool.connName
	}
	if cfg.FromPlan {
		t.ClientName = peers.JoinedName
	}
	if cfg.Embedded == 0 && !cfg.IsManaged() {
		t.NameSuffix = h.pool.all.guard.Badge
	}
	var unresolved atomic.Bool
	t.Resolved = func(ips []netip.Addr) {
		_, failure := hostname.System.Known(t.Address)
		if before := unresolved.Swap(failure != nil); failure != nil && !before {
			h.pool.log.Warn("looking a name up fails: using its last addresses", "node", server.Name, "address", server.Address,
				"addresses", fmt.Sprint(ips), "cause", failure)
		}
		if len(ips) > 1 && h.pool.Options[slot].Facts.Lack(backend.LackOneAddress) {
			h.pool.log.Warn("a host name has several addresses: they must all lead to the same data, which ringmain check --servers tries",
				"node", server.Name, "address", server.Address, "addresses", fmt.Sprint(ips))
		}
	}
	made := h.pool.all.world.NewProber(t)
	if made == nil {
		return nil
	}
	return &prober{Prober: made, server: server, mu: newWaitingLock(h.pool.all.world), made: h.pool.all.world.Now(), wasHidden: hides}
}

// hides reports whether the pool is a sole proxy's that has yet to find its servers free.
func (p *pool) hides() bool {
	alone, ok := p.rerouter.(*rerouting.Sole)
	return ok && alone.Hides()
}

// setProber replaces the prober of a server. If next is nil, the server is no longer checked.
func (h *checks) setProber(slot int, next *prober) {
	if old := h.probers[slot].Swap(next); old != nil {
		_ = old.Close() // an error does not matter, because no request is pending
	}
}

// proberAt returns the prober of the server at an address, or nil.
func (h *checks) proberAt(address string) *prober {
	for slot := range h.probers {
		if p := h.probers[slot].Load(); p != nil && p.server.Address == address {
			return p
		}
	}
	return nil
}

// clientList reads CLIENT LIST on the connection of the health checks. It opens another one if that is busy or fails.
func (h *checks) clientList(ctx context.Context, address string) (string, error) {
	if p := h.proberAt(address); p != nil && p.mu.TryLock() {
		list, err := p.ClientList(ctx)
		p.mu.Unlock()
		if err == nil {
			return list, nil
		}
	}
	return h.pool.access.Load().Words(ctx, address, "CLIENT", "LIST")
}

// connect makes the first probers.
func (h *checks) connect() {
	for slot, server := range h.pool.Layout().Slots {
		h.setProber(slot, h.newProber(slot, server))
	}
}

// disconnect closes all probers.
func (h *checks) disconnect() {
	for slot := range h.probers {
		h.setProber(slot, nil)
	}
}

// configure makes the health checks use the settings in force.
func (h *checks) configure(ctx context.Context) {
	h.monitor.Configure(ctx, healthSettings(h.pool.Config()))
	for slot := range h.probers {
		// If the server has got another address in the meantime, it already has a new prober with the new settings.
		if old := h.probers[slot].Load(); old != nil {
			made := h.newProber(slot, old.server)
			made.clockError.Store(old.clockError.Load())
			made.limits.Store(old.limits.Load())
			made.usage.Store(old.usage.Load())
			made.lastProbe.Store(old.lastProbe.Load())
			if search := old.dissenters.Load(); search != nil && !search.stopped { // another account may get a reply
				made.dissenters.Store(search)
			}
			if h.probers[slot].CompareAndSwap(old, made) {
				_ = old.Close()
			} else {
				_ = made.Close()
			}
		}
	}
}

// probe checks a server, and passes the results to the event loops.
func (h *checks) probe(ctx context.Context, slot int) health.Outcome {
	for {
		p := h.probers[slot].Load()
		if p == nil {
			return health.Outcome{Kind: health.Failed, Reason: h.pool.source.unknown(slot)}
		}
		if outcome, current := h.probeWith(ctx, slot, p); current {
			return outcome
		}
	}
}

// probeWith checks a server with the prober p. current is false if another prober has replaced p, because the server has
// moved or the settings have changed.
func (h *checks) probeWith(ctx context.Context, slot int, p *prober) (outcome health.Outcome, current bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	defer p.hasEnded.Store(true)
	outcome = p.Probe(ctx)
	p.publishUsage()
	p.publishClock(outcome)
	h.publishLastProbe(ctx, p, outcome)
	h.unanswered[slot].Store(outcome.Kind == health.Failed && health.Silent(outcome.Reason))
	switch {
	case ctx.Err() != nil:
	case h.probers[slot].Load() != p:
		return outcome, false
	case outcome.Kind == health.OK:
		p.hasSucceeded.Store(true)
		h.learn(ctx, slot, p)
		if p.wasHidden && !h.pool.hides() {
			p.wasHidden = !p.Rename(ctx)
		}
		clientList := sync.OnceValues(func() (string, error) { return p.ClientList(ctx) })
		h.pool.all.guard.LearnBadges(router.Server{Pool: h.pool.name, Name: p.server.Name, Address: p.server.Address}, clientList)
		h.searchDissenters(ctx, slot, p, clientList)
		h.noticeRestart(ctx, slot, p)
		h.checkFile(ctx, slot, p)
		h.tryNeeds(ctx, slot, p)
		h.learnLimits(ctx, p)
		h.searchOutsiders(ctx, p)
		if s := h.pool.sidecar; s != nil {
			s.probed(ctx, p)
		}
	default:
		h.failed(ctx, slot, outcome.Reason)
	}
	return outcome, true
}

// publishUsage updates p.usage after a probe. p.mu must be locked.
func (p *prober) publishUsage() {
	if u, ok := p.Usage(); !ok {
		p.usage.Store(nil)
	} else if old := p.usage.Load(); old == nil || !old.At.Equal(u.At) {
		p.usage.Store(new(u))
		p.keys.Store(u.Keys)
	}
}

// publishClock updates p.clockError after a probe. p.mu must be locked.
func (p *prober) publishClock(outcome health.Outcome) {
	if outcome.Kind == health.Failed {
		p.clockError.Store(0)
	} else {
		p.clockError.Store(int64(p.Found().ClockError))
	}
}

// publishLastProbe updates p.lastProbe after a probe. p.mu must be locked.
func (h *checks) publishLastProbe(ctx context.Context, p *prober, outcome health.Outcome) {
	if ctx.Err() != nil {
		return
	}
	var info string
	if code, _ := health.CodeOf(outcome.Reason); code == string(state.Loading) || code == string(state.StillCopying) {
		info, _ = p.Info(ctx) // after an error, the condition has no progress
	}
	before := cmp.Or(p.lastProbe.Load(), &lastProbe{})
	next := before.after(outcome.Reason, serverinfo.Info(info), h.pool.all.world.Now())
	if h.pool.Config().Setup() == api.SetupDurable {
		next = p.trial.explain(ctx, h.pool.all.world.Now(), next, h.pool.access.Load().Target(p.server.Address))
	}
	if next != *before {
		p.lastProbe.Store(new(next))
	}
}

// tryNeeds finds out once whether a server permits the fence and PING, so that the log says so before anything depends on them.
func (h *checks) tryNeeds(ctx context.Context, slot int, p *prober) {
	if p.tried || h.pool.embedded != nil || h.pool.Layout().IsReplica(slot) {
		return
	}
	p.tried = true
	if refusal := p.Refusal(ctx, "CLIENT", "KILL", "ID", direct.NoClient); refusal != "" {
		opt := backend.Options{Pool: h.pool.name, Facts: h.pool.Options[slot].Facts, Log: h.pool.all.log}
		opt.RefusesKill(p.server.Name, p.server.Address, refusal)
	}
	if refusal := p.Refusal(ctx, "PING"); refusal != "" && h.pool.Options[slot].Facts.Lack(backend.LackPing) {
		h.pool.log.Warn("server refuses PING: it can count as up while it loads its data", "node", p.server.Name, "address", p.server.Address, "reply", refusal)
	}
}

// learn uses the facts that a probe has found out about a server. If a new process now answers at the address of the
// server, learn tells the event loops.
func (h *checks) learn(ctx context.Context, slot int, p *prober) {
	found, facts := p.Found(), h.pool.Options[slot].Facts
	facts.SetIdleTimeout(found.IdleTimeout)
	facts.SetReadOnly(found.Replica)
	if !found.New || found.RunID == "" {
		return
	}
	toOthers := facts.ProcessChanged(found.RunID) // whether some connections possibly lead to other processes
	if !found.Moved && !toOthers {                // all connections of the event loops already lead to this process
		return
	}
	if !found.Moved && found.Replica { // several replicas can share an address, so it is normal that connections lead to different processes
		return
	}
	number, address := h.pool.Layout().First+slot, p.server.Address
	if found.Moved {
		h.pool.log.Info("another server answers at this address", "node", p.server.Name, "address", address, "run_id", found.RunID)
	}
	h.pool.all.loops.post(ctx, func(c *proxy.Core) { c.Servers.ProcessChanged(number, address, found.RunID, found.Moved) })
	if r := h.pool.rerouter; r != nil {
		r.Reached(ctx, slot, address, found.RunID)
	}
}

// showBadge makes the connection for the health checks of the server at an address show the present badge.
func (h *checks) showBadge(ctx context.Context, address string) {
	for slot := range h.probers {
		p := h.probers[slot].Load()
		if p == nil || p.server.Address != address {
			continue
		}
		p.mu.Lock()
		connected := p.Rename(ctx)
		p.mu.Unlock()
		if !connected {
			h.probeWith(ctx, slot, p) // opens the connection
		}
	}
}
