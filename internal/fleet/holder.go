package fleet

import (
	"context"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"ringmain/internal/state"
	proxyservers "ringmain/proxy/servers"
)

// This file decides what the rosters of a cache may say about this proxy. holder_entries.go reads and writes the entries.

// holder is this Fleet as a holder of permits. Any goroutine may call its methods.
type holder struct {
	// name is its field in the rosters. A pool's next version has another one, because it may begin with an earlier plan.
	name     string
	database int
	// refusal is the latest error of a server on which it could neither enter nor delete the roster, or nil.
	refusal atomic.Pointer[string]

	mu sync.Mutex
	// plan is the follower's latest plan, or nil if that has no rosters. The event loops are done with all plans of its fleet before given.
	plan  *state.Plan
	given uint64
}

func holderName(incarnation string, now time.Duration) string {
	return incarnation + "." + strconv.FormatInt(int64(now), 36)
}

// follow takes the follower's latest plan, which may be nil. isFirst is set if the event loops have had none.
func (h *holder) follow(p *state.Plan, isFirst bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if p != nil && !p.HasRosters() {
		p = nil
	}
	isNew := p == nil || h.plan == nil || p.Fleet != h.plan.Fleet
	if isNew {
		h.given = 0
	}
	if h.plan = p; p != nil && isFirst && (isNew || p.Change != nil) {
		h.given = p.Epoch
	}
}

// give is called when all event loops are done with the plans before p.
func (h *holder) give(p *state.Plan) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.plan != nil && h.plan.Fleet == p.Fleet {
		h.given = max(h.given, p.Epoch)
	}
}

// entryOn returns what the roster of the server at an address should have, without the client, and the latest plan. That is nil if the
// roster must not be entered.
func (h *holder) entryOn(address string) (state.RosterEntry, *state.Plan) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.plan == nil || !slices.ContainsFunc(h.plan.Servers, func(s state.Planned) bool { return s.Name != "" && s.Address == address }) {
		return state.RosterEntry{}, nil
	}
	return state.RosterEntry{Fleet: h.plan.Fleet, Epoch: h.given}, h.plan
}

// giveBack is called when all event loops follow a plan. If that announces a change, the proxy gives its earlier permits back as soon as
// they are done with them. It does not wait for that.
func (f *Fleet) giveBack(ctx context.Context, p *state.Plan) {
	if p.Change == nil || !p.HasRosters() {
		return
	}
	var left atomic.Int32
	left.Store(int32(f.host.Count()))
	done := func() {
		if left.Add(-1) == 0 {
			f.planConns.holder.give(p)
			f.loop.Post(f.planConns.renewEntries) // if the queue is full, the next request for the plan does that
		}
	}
	f.host.OnLoops(ctx, func(s *proxyservers.Set) {
		if p.Change.Down != "" {
			s.AwaitDisconnected(f.first+p.Change.Server, fleetPermit, done)
		} else {
			s.AwaitSettled(f.scope, fleetPermit, done)
		}
	})
}

// LeaveAfter makes Run leave the rosters if it ends after process, which must end when the proxy stops. After a reload, the event loops
// use the last permit for a while, so the coordinator has to remove the entries. Call it before Run.
func (f *Fleet) LeaveAfter(process context.Context) { f.process = process }

// leaveRosters gives up all permits for good, so that the next change need not wait for a proxy that has stopped.
func (f *Fleet) leaveRosters() {
	if p := f.follower.Plan(); p == nil || !p.HasRosters() || f.process == nil || f.process.Err() == nil {
		return
	}
	ctx, cancel := f.world.WithTimeout(context.Background(), askInterval)
	defer cancel()
	f.revokePermits()
	f.host.Await(ctx, func(s *proxyservers.Set, done func()) { s.AwaitSettled(f.scope, askInterval, done) })
	if ctx.Err() == nil {
		f.planConns.leave(ctx)
	}
}
