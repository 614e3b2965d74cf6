package fleet

import (
	"context"
	"fmt"
	"slices"
	"time"

	"ringmain/internal/pace"
	"ringmain/internal/state"
	"ringmain/internal/topology"
)

// failoverPatience is how long a new coordinator waits for the end of an inherited failover, before it answers that the outcome is
// unknown.
const failoverPatience = 15 * time.Second

// orderRunner executes the orders in the store for one term of a coordinator. Each failover or rebuild has its own goroutine. The
// others share one, because the controller executes them one at a time, and a sender can withdraw an order until it is claimed.
type orderRunner struct {
	f     *Fleet
	term  uint64
	owner string // in claims
	// ready returns nil as soon as the controller can begin the order. execute is Fleet.execute.
	ready, execute func(context.Context, *order) error

	// Only the goroutine of run uses the other fields.
	began   time.Duration
	watch   orderWatch
	running []runningOrder // at most maxOrders
}

type runningOrder struct {
	id     string
	atOnce bool // see order.runsAtOnce
	ended  <-chan struct{}
}

func (f *Fleet) newOrderRunner(c *topology.Controller, term uint64) *orderRunner {
	return &orderRunner{
		f: f, term: term, owner: fmt.Sprint(f.incarnation, "/", term),
		ready: func(ctx context.Context, o *order) error {
			if o.runsAtOnce() {
				return c.IdleFor(ctx, o.Change.Name, o.isRebuild() || o.Change.Failover.Force)
			}
			return c.Idle(ctx, o.Action == adopt && c.StartAwaitsAdoption())
		},
		execute: func(ctx context.Context, o *order) error { return f.execute(ctx, c, o) },
	}
}

// run returns when ctx has ended, and all its goroutines have.
func (r *orderRunner) run(ctx context.Context) {
	world := r.f.world
	r.began = world.Clock()
	for tick := pace.Every(world, askInterval); tick.Wait(ctx, nil); {
		r.poll(ctx)
	}
	for _, o := range r.running {
		world.Wait(context.Background(), pace.Never, o.ended)
	}
}

func (r *orderRunner) poll(ctx context.Context) {
	// Before the Load, so that the list has the last write of each goroutine that has ended.
	r.running = slices.DeleteFunc(r.running, runningOrder.hasEnded)
	asked := r.f.world.Clock()
	text, _, err := r.f.orders.Load(ctx)
	if err != nil {
		return
	}
	list := decodeOrders(text)
	r.watch.observe(list, asked)
	var orphans []order
	for _, o := range list {
		switch {
		case o.Done || r.isRunning(o.ID):
		case o.Started:
			orphans = append(orphans, o)
		case r.watch.left(&o, r.f.world.Clock()) > 0 && r.hasRoomFor(&o):
			r.start(ctx, o)
		}
	}
	r.answerOrphans(ctx, orphans)
	r.endOldOrders(ctx, list)
}

func (o runningOrder) hasEnded() bool {
	select {
	case <-o.ended:
		return true
	default:
		return false
	}
}

func (r *orderRunner) isRunning(id string) bool {
	return slices.ContainsFunc(r.running, func(o runningOrder) bool { return o.id == id })
}

// hasRoomFor also counts the orders that still run after their senders have deleted them.
func (r *orderRunner) hasRoomFor(o *order) bool {
	isOther := func(o runningOrder) bool { return !o.atOnce }
	return len(r.running) < maxOrders && (o.runsAtOnce() || !slices.ContainsFunc(r.running, isOther))
}

func (r *orderRunner) start(ctx context.Context, o order) {
	world := r.f.world
	lease, cancel := world.WithTimeout(ctx, r.watch.left(&o, world.Clock()))
	r.running = append(r.running, runningOrder{id: o.ID, atOnce: o.runsAtOnce(), ended: world.Go(func() {
		defer cancel()
		if r.ready(lease, &o) == nil && r.claim(ctx, lease, &o) && r.execute(ctx, &o) == nil {
			r.insist(ctx, o.ID, func(stored *order) { stored.setAnswer(&o) })
		}
	})})
}

// claim reports whether this coordinator has claimed the order within the lease, and so may execute it.
func (r *orderRunner) claim(ctx, lease context.Context, o *order) bool {
	primary := r.primaryFor(lease, o)
	claimed := false
	found, err := r.f.changeOrder(lease, o.ID, func(stored *order) {
		if claimed = stored.claim(r.owner); claimed {
			stored.Primary = primary
		}
	})
	if err != nil { // the claim may be stored, and would make an orphan of an order that has not run
		r.insist(ctx, o.ID, func(stored *order) { stored.release(r.owner) })
	}
	return err == nil && found && claimed
}

// primaryFor returns the value for order.Primary, or "" if it is not known. The plan in use could lag behind the previous failover.
func (r *orderRunner) primaryFor(ctx context.Context, o *order) string {
	if !o.isFailover() {
		return ""
	}
	if p := r.plan(ctx); p != nil {
		if slot := state.Find(p.List(), o.Change.Name); slot >= 0 {
			return p.Servers[slot].Address
		}
	}
	return ""
}

// insist repeats changeOrder until it succeeds or ctx ends.
func (r *orderRunner) insist(ctx context.Context, id string, edit func(*order)) {
	for ctx.Err() == nil {
		if _, err := r.f.changeOrder(ctx, id, edit); err == nil {
			return
		}
		r.f.world.Wait(ctx, r.f.world.Clock()+askInterval, nil)
	}
}

// plan returns the plan in the store, or nil if it cannot be read or another coordinator has taken over.
func (r *orderRunner) plan(ctx context.Context) *state.Plan {
	text, _, err := r.f.plans.Load(ctx)
	if err != nil {
		return nil
	}
	if p, err := state.DecodePlan(text); err == nil && p.Term == r.term {
		return p
	}
	return nil
}

// answerOrphans answers orders that were claimed in an earlier term, from the plan. After an error, the next poll tries again.
func (r *orderRunner) answerOrphans(ctx context.Context, orphans []order) {
	if len(orphans) == 0 {
		return
	}
	p := r.plan(ctx)
	if p == nil { // the claims may be those of a later coordinator
		return
	}
	for _, o := range orphans {
		result := order{Error: outcomeUnknown}
		switch outcome := o.outcomeIn(p); {
		case outcome == fulfilled:
			result.Error = ""
		case outcome == underWay && (!o.isFailover() || r.f.world.Clock()-r.began < failoverPatience):
			continue
		}
		if _, err := r.f.changeOrder(ctx, o.ID, func(stored *order) { stored.setAnswer(&result) }); err != nil {
			return
		}
	}
}

// endOldOrders refuses the unclaimed orders that their senders have abandoned, and deletes answers that nobody has fetched. It
// accesses the store only if list, the latest from there, has such an order.
func (r *orderRunner) endOldOrders(ctx context.Context, list []order) {
	abandoned := func(o order) bool { return !o.Done && !o.Started && r.watch.unchangedFor(&o) > abandonedAfter }
	forgotten := func(o order) bool { return o.Done && r.watch.unchangedFor(&o) > keepAnswer }
	if !slices.ContainsFunc(list, abandoned) && !slices.ContainsFunc(list, forgotten) {
		return
	}
	_ = r.f.changeOrders(ctx, func(list []order) []order { // after an error, the next call tries again
		for i := range list {
			if o := &list[i]; abandoned(*o) {
				o.Done, o.Refused, o.Error = true, true, "the request has waited too long for the coordinator: check the state in /api/pools, and send it again"
			}
		}
		return slices.DeleteFunc(list, forgotten)
	})
}
