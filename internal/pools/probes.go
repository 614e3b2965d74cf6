package pools

import (
	"context"
	"sync"
	"time"

	"ringmain/health"
	"ringmain/proxy"
)

// prober checks the server at one address.
type prober struct {
	*health.Prober
	address string // as configured
	// mu is locked during a probe, because a check of the server can begin while an earlier check is still running.
	mu    sync.Mutex
	runID string // from the latest successful probe
	made  time.Time
}

// prober returns a prober with the current settings of the server's pool.
func (h *checker) prober(i int, address string) *prober {
	return &prober{Prober: health.NewProber(h.target(i, address)), address: address, made: time.Now()}
}

// probe checks the server with the index k in its pool, and passes the results to the event loops.
func (h *checker) probe(ctx context.Context, w *poolCheck, k int) health.Outcome {
	for {
		p := w.probers[k].Load()
		if p == nil { // the server has left in the meantime
			return health.Outcome{Kind: health.Failed, Reason: "has left the pool"}
		}
		if outcome, current := h.probeWith(ctx, w, k, p); current {
			return outcome
		}
	}
}

// probeWith checks a server with the prober p. current is false if another prober has replaced p, because the server has
// moved or the settings have changed.
func (h *checker) probeWith(ctx context.Context, w *poolCheck, k int, p *prober) (outcome health.Outcome, current bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	outcome = p.Probe(ctx)
	if ctx.Err() != nil {
		return outcome, true
	}
	if w.probers[k].Load() != p {
		return outcome, false
	}
	i := w.indices[k]
	if outcome.Kind == health.OK {
		h.learn(ctx, i, p)
		h.learnBadges(ctx, i, p)
		h.noticeRestart(ctx, i, p)
	}
	h.availability.probed(ctx, i, outcome)
	return outcome, true
}

// learn uses the facts that a probe has found out about a server. If a new process now answers at the address of the
// server, learn tells the event loops.
func (h *checker) learn(ctx context.Context, i int, p *prober) {
	found, facts := p.Found(), h.servers().options[i].Facts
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
	if found.Moved {
		h.pools.log.Info("another server answers at this address", "pool", h.servers().all[i].Pool, "node", h.servers().options[i].Name,
			"address", p.address, "run_id", found.RunID)
	}
	h.pools.postToAllLoops(ctx, func(c *proxy.Core) { c.Servers.ProcessChanged(i, p.address, found.RunID, found.Moved) })
	if v := h.servers().rerouting[h.servers().all[i].Pool]; v != nil {
		v.Reached(ctx, i-h.servers().indicesIn(h.servers().all[i].Pool)[0], p.address, found.RunID)
	}
}

// availability tells the event loops which servers are down. In a pool with on_node_down: fail, a
// server that responds with errors still gets commands: the server's errors tell clients more than those of Ringmain,
// and some commands possibly work.
type availability struct {
	pools   *Pools
	mu      sync.Mutex
	servers []serverAvailability // by index in servers.all
}

// serverAvailability says whether clients can use a server.
type serverAvailability struct {
	// strict is set if the server gets commands only while it is up.
	strict   bool
	down     string // the reason, "" if the server is up
	responds bool   // the server is down, but responds with errors of its own
}

// setDown records the reason why a server is down, "" if it is up.
func (v *availability) setDown(ctx context.Context, i int, down string) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.servers[i].down = down
	v.servers[i].responds = health.Responds(down)
	v.publish(ctx, i)
}

// probed is called with the result of each probe. If the server counts as down, probed records whether it responds with
// errors of its own.
func (v *availability) probed(ctx context.Context, i int, o health.Outcome) {
	v.mu.Lock()
	defer v.mu.Unlock()
	s := &v.servers[i]
	// A successful probe changes nothing here: setDown is called when the server counts as up.
	if responds := health.Responds(o.Reason); s.down != "" && !s.strict && o.Kind != health.OK && responds != s.responds {
		s.responds = responds
		v.publish(ctx, i)
	}
}

// grow makes room for more servers, from the index first on.
func (v *availability) grow(first, added int) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.servers = overwrite(v.servers, first, make([]serverAvailability, added)...)
}

// setStrict sets whether server i gets commands only while it is up.
func (v *availability) setStrict(i int, strict bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.servers[i].strict = strict
}

// publish tells the event loops whether commands for server i must fail, and why. mu must be locked.
func (v *availability) publish(ctx context.Context, i int) {
	s := &v.servers[i]
	reason := s.down
	if s.responds && !s.strict {
		reason = ""
	}
	v.pools.postToAllLoops(ctx, func(c *proxy.Core) { c.Servers.SetDown(i, reason) })
}

// reset is called when another server replaces server i. The new server counts as up.
func (v *availability) reset(i int) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.servers[i] = serverAvailability{strict: v.servers[i].strict}
}
