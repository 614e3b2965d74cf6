package pools

import (
	"context"
	"slices"
	"time"

	"ringmain/internal/api"
	"ringmain/internal/pools/direct"
	"ringmain/internal/redisconn"
	"ringmain/internal/servererr"
	"ringmain/internal/state/traits"
)

// This file tells what an old or hosted server cannot do as soon as a pool has it, rather than when its keys are to move: in the log,
// the status and check --servers.

// limitsInterval is the pause between the questions to a server with limits, which an operator can lift without a restart.
const limitsInterval = time.Minute

// limitsTimeout suffices for the twenty round trips that a distant server can take.
const limitsTimeout = 15 * time.Second

// serverLimits is what one process has answered. It is immutable.
type serverLimits struct {
	runID string
	asked time.Time
	// leaves is set if the server was in moves.keep_data.
	leaves    bool
	onlyRESP2 bool
	list      []traits.Limit
}

// askForLimits returns the limits that matter. Lesser ones only do if the server is about to leave.
func askForLimits(ctx context.Context, a *direct.Access, address string) (list []traits.Limit, err error) {
	ctx, cancel := a.World.WithTimeout(ctx, limitsTimeout)
	defer cancel()
	err = a.Do(ctx, address, func(client redisconn.Client) error {
		list, err = traits.ReadLimits(direct.AskerOf(ctx, client))
		return err
	})
	return slices.DeleteFunc(list, func(l traits.Limit) bool { return !l.StopsMove && !a.Config.Moves.KeepsData(address) }), err
}

// learnLimits updates p.limits after a successful probe. p.mu must be locked.
func (h *checks) learnLimits(ctx context.Context, p *prober) {
	a, address := h.pool.access.Load(), p.server.Address
	now := serverLimits{runID: p.Found().RunID, asked: h.pool.all.world.Now(), leaves: a.Config.Moves.KeepsData(address)}
	before := p.limits.Load()
	if h.pool.embedded != nil || before != nil && before.holdFor(now) {
		return
	}
	now.onlyRESP2 = servererr.LacksProtocol(p.Refusal(ctx, "HELLO", "2"))
	if now.onlyRESP2 || now.leaves {
		var err error
		if now.list, err = askForLimits(ctx, a, address); err != nil && before != nil && before.runID == now.runID {
			now.onlyRESP2, now.list = before.onlyRESP2, before.list
		}
	}
	p.limits.Store(&now)
	for _, l := range now.list {
		if before == nil || !slices.Contains(before.list, l) {
			h.pool.log.Warn("server has a limit", "node", p.server.Name, "address", address, "limit", "it "+l.Text)
		}
	}
}

// holdFor reports whether the answers make new questions needless.
func (l *serverLimits) holdFor(now serverLimits) bool {
	isDue := (l.onlyRESP2 || l.leaves) && now.asked.Sub(l.asked) >= limitsInterval
	return l.runID == now.runID && l.leaves == now.leaves && !isDue
}

// knownLimits returns nil if the server in a slot has not been asked.
func (h *checks) knownLimits(slot int) *serverLimits {
	if p := h.probers[slot].Load(); p != nil {
		return p.limits.Load()
	}
	return nil
}

// limitsOf returns the value of api.ServerState.Limits.
func (p *pool) limitsOf(slot int) (list []api.ServerLimit) {
	known := p.checks.knownLimits(slot)
	if known == nil || !isDurable(p.Config()) {
		return nil
	}
	for _, l := range known.list {
		list = append(list, api.ServerLimit{Text: l.Text, StopsMove: l.StopsMove && known.leaves})
	}
	return list
}

// noteLimits adds the limits of a server that is about to leave to its result of Examine.
func noteLimits(ctx context.Context, a *direct.Access, e *Examined) {
	if !a.Config.Moves.KeepsData(e.Address) {
		return
	}
	list, _ := askForLimits(ctx, a, e.Address) // e.Lacks names the same commands
	for _, l := range list {
		e.Notes = append(e.Notes, e.Path+": the server at "+e.Address+" "+l.Text)
	}
}

// OnlyRESP2 reports whether all servers of all pools are known to lack RESP3. Any goroutine may call it.
func (all *Pools) OnlyRESP2() (only bool) {
	for _, p := range all.current.Load().pools {
		for slot, server := range p.Layout().Slots {
			if server.Name == "" {
				continue
			}
			if !p.lacksRESP3(slot) {
				return false
			}
			only = true
		}
	}
	return only
}

// lacksRESP3 goes by the version from a handshake until the first probe, because clients connect earlier.
func (p *pool) lacksRESP3(slot int) bool {
	if known := p.checks.knownLimits(slot); known != nil {
		return known.onlyRESP2
	}
	return traits.IsRedisBefore(p.Options[slot].Facts.Release(), "6.0")
}
