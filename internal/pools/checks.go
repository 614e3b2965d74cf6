package pools

import (
	"cmp"
	"context"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"ringmain/health"
	"ringmain/internal/config"
	"ringmain/internal/pools/direct"
	"ringmain/internal/state"
	"ringmain/internal/state/advice"
	"ringmain/proxy"
	"ringmain/proxy/servers"
)

// checks runs the health checks of a pool, and keeps the states of its servers. The methods identify a server by its server slot.
type checks struct {
	pool    *pool
	monitor Monitor
	probers []atomic.Pointer[prober] // nil if the address of the server is not known
	// unanswered is set if the latest probe of a server has got no reply.
	unanswered []atomic.Bool

	mu       sync.Mutex
	statuses []status

	telling sync.Mutex // guards uses, and keeps the messages to the event loops in order; the loops never lock it
	uses    []availability
}

// status is the state of a server. If rerouted is set, the server is out, and other servers have taken over its keys.
type status struct {
	health.Verdict
	condition   state.Condition // what Reason describes
	rerouted    bool
	holdings    state.Holdings
	replication *state.Replication // see state.Status
}

// label returns the word for the state: up, down or rerouted.
func (s status) label() string {
	if s.rerouted {
		return "rerouted"
	}
	return s.State.String()
}

// availability says whether clients can use a server of a pool that does not reroute. A primary that responds with errors still gets
// commands: the server's errors tell clients more than those of Ringmain, and some commands possibly work.
type availability struct {
	down     string // the reason, "" if the server is up
	responds bool   // the server is a primary and is down, but responds with errors of its own
}

// newChecks returns the health checks of a pool. They do not connect before the method connect is called.
func newChecks(p *pool) *checks {
	l, now := p.Layout(), p.all.world.Now()
	n := len(l.Slots)
	h := &checks{pool: p, probers: make([]atomic.Pointer[prober], n), statuses: make([]status, n), uses: make([]availability, n),
		unanswered: make([]atomic.Bool, n)}
	detector := health.NewDetector(n, healthSettings(p.Config()), now, rand.New(p.all.world).Float64)
	for slot, server := range l.Slots {
		switch {
		case server.Name == "":
			detector.Retire(slot)
		case server.Address == "":
			detector.StartDown(slot, p.source.unknown(slot))
		case l.IsReplica(slot):
			detector.StartDown(slot, servers.UnprovenReplica)
		}
		h.statuses[slot] = h.first(detector.Verdict(slot))
	}
	h.monitor = p.all.world.NewMonitor(Checked{
		Detector: detector,
		Slots:    n,
		Address:  func(slot int) string { return p.access.Load().Aliases.Of(p.Layout().Slots[slot].Address) },
		Probe:    h.probe,
		Slow:     func(slot int) bool { return h.excuses(detector, slot) },
		Changed:  func(c health.Change) { h.changed(p.watching.ctx, c.Server, c.Verdict) },
	})
	return h
}

// excuses reports whether a pending command explains the silence of a server. Only the goroutine that owns the detector may call it.
func (h *checks) excuses(detector *health.Detector, slot int) bool {
	now, facts := h.pool.all.world.Now(), h.pool.Options[slot].Facts
	silence := detector.Silence(now, slot)
	facts.NoteAnswer(now.Add(-silence)) // a connection that was closed in silence tells of no end
	return silence < facts.Excuse(time.Duration(h.pool.Config().Timeouts.Slow))
}

// first returns the state of a new server whose health checks begin with v.
func (h *checks) first(v health.Verdict) status {
	if h.pool.Config().IsManaged() {
		unused := state.Condition{Code: state.NotInUseYet}
		v.State, v.Reason = health.Down, advice.Clause(advice.Subject{}, unused)
		return status{Verdict: v, condition: unused}
	}
	return status{Verdict: v, condition: conditionOf(v)}
}

// conditionOf returns why the health checks consider a server down, or no condition if it is up.
func conditionOf(v health.Verdict) state.Condition {
	switch {
	case v.State != health.Down:
		return state.Condition{}
	case v.Reason == servers.UnprovenReplica:
		return state.Condition{Code: state.RoleUnchecked}
	}
	return direct.ConditionOf(v.Reason)
}

// healthSettings returns the settings for the health checks of a pool.
func healthSettings(pool *config.Pool) health.Settings {
	holdMax := pool.Health.HoldMax
	if pool.Replicates() { // no other server takes the place of a primary that is back, so its clients would only wait longer
		holdMax = pool.Health.Hold
	}
	return health.Settings{
		Interval: time.Duration(pool.Health.Interval), Fall: pool.Health.Fall, Rise: pool.Health.Rise,
		Hold: time.Duration(pool.Health.Hold), HoldMax: time.Duration(holdMax), Slow: time.Duration(pool.Timeouts.Slow),
	}
}

// end ends the health checks of a server that leaves the pool.
func (h *checks) end(ctx context.Context, slot int) {
	h.monitor.Retire(ctx, slot)
	h.setProber(slot, nil)
}

// begin begins the health checks of a new server. Until its first check, a server counts as up, and a replica as down.
func (h *checks) begin(ctx context.Context, slot int) {
	l := h.pool.Layout()
	replace, reason := h.monitor.Replace, cmp.Or(l.Source.Joined, "has moved to "+l.Slots[slot].Address)
	if l.IsReplica(slot) {
		replace, reason = h.monitor.ReplaceUnproven, servers.UnprovenReplica
	}
	replace(ctx, slot, reason, func(v health.Verdict) {
		h.mu.Lock()
		h.statuses[slot] = h.first(v)
		h.mu.Unlock()
		h.telling.Lock()
		h.uses[slot] = availability{}
		h.telling.Unlock()
		h.setProber(slot, h.newProber(slot, l.Slots[slot]))
	})
}

// changed is called when the state of a server has changed. It passes the new state on to the log, to INFO and to all event
// loops.
func (h *checks) changed(ctx context.Context, slot int, v health.Verdict) {
	reason := ""
	if v.State == health.Down {
		reason = v.Reason
	}
	if r := h.pool.rerouter; r != nil {
		r.HealthChanged(ctx, slot, conditionOf(v)) // the rerouter then publishes the state of the server
		return
	}
	h.mu.Lock()
	h.statuses[slot].Verdict, h.statuses[slot].condition = v, conditionOf(v)
	h.mu.Unlock()
	l := h.pool.Layout()
	log := h.pool.log.With("node", l.Slots[slot].Name, "address", l.Slots[slot].Address)
	if v.State == health.Down {
		log.Warn("server is down", "reason", "it "+v.Reason, "falls", v.Falls)
	} else {
		log.Info("server is up", "reason", "it "+v.Reason)
	}
	h.telling.Lock()
	defer h.telling.Unlock()
	h.uses[slot] = availability{reason, h.responds(slot, reason)}
	h.tell(ctx, slot)
}

// failed is called after each probe that has not succeeded. If the server counts as down, failed records whether it responds with
// errors of its own.
func (h *checks) failed(ctx context.Context, slot int, reason string) {
	h.telling.Lock()
	defer h.telling.Unlock()
	if use, responds := &h.uses[slot], h.responds(slot, reason); use.down != "" && responds != use.responds {
		use.responds = responds
		h.tell(ctx, slot)
	}
}

// responds reports whether commands are sent to a server that is down for the given reason, so that clients get its own errors.
// In a pool that waits, they wait for a server that is loading instead.
func (h *checks) responds(slot int, reason string) bool {
	if h.pool.Layout().IsReplica(slot) || health.Loading(reason) && h.pool.Config().MaxWait() > 0 {
		return false
	}
	return health.Responds(reason)
}

// tell tells the event loops whether commands for a server must fail, and why. telling must be locked.
func (h *checks) tell(ctx context.Context, slot int) {
	number, reason := h.pool.Layout().First+slot, h.uses[slot].down
	if h.uses[slot].responds {
		reason = ""
	}
	if s := h.pool.sidecar; s != nil {
		if barred := s.bars(h.pool.Layout().Slots[slot].Address); barred != "" {
			reason = cmp.Or(h.uses[slot].down, barred)
		}
		h.pool.heedUnfollowed(ctx) // before the server gets commands
	}
	h.pool.all.loops.post(ctx, func(c *proxy.Core) { c.Servers.SetDown(number, reason) })
}

// tellAll is tell for all primaries, when the results of Sidecar.bars may have changed.
func (h *checks) tellAll(ctx context.Context) {
	h.telling.Lock()
	defer h.telling.Unlock()
	l := h.pool.Layout()
	for slot, server := range l.Slots[:l.Primaries] {
		if server.Name != "" {
			h.tell(ctx, slot)
		}
	}
}

// status returns the state of a server.
func (h *checks) status(slot int) status {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.statuses[slot]
}

// setStatus sets the state of a server in a pool that reroutes. In such a pool, this state comes from the controller, and
// not from the health checks.
func (h *checks) setStatus(slot int, s state.Status) {
	h.mu.Lock()
	defer h.mu.Unlock()
	was := h.statuses[slot].Verdict
	now := health.Verdict{State: health.Down, Since: s.Since, Reason: s.Reason, Falls: was.Falls}
	if s.InUse {
		now.State = health.Up
	} else if was.State == health.Up {
		now.Falls++
	}
	if s.Replication != nil && s.Replication != h.statuses[slot].replication {
		h.pool.replicas.note(h.pool.Layout().Slots[slot].Name, s.Replication)
	}
	h.statuses[slot] = status{now, s.Condition, s.Rerouted, s.Holdings, s.Replication}
}
