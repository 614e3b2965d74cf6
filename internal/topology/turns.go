package topology

import (
	"context"
	"errors"
	"slices"
	"time"

	"ringmain/internal/pace"
)

// turns decides who may change what plans and markers say.
//
// A task of the pool changes several servers, and may have to take a change back. So it needs a *turn*, in which nothing else changes.
// A node only changes its own slot, in steps that are complete by themselves. So it needs a *share*, which any number of nodes can
// have at once. If clients wait for a node, it interrupts the turn: the task's calls then fail, and it backs out as after any failure.
type turns struct {
	mon *pace.Monitor
	// current is the turn in progress, or nil. shares counts those in use.
	current *turn
	shares  int
	// claims has those who wait, in their order.
	claims []*claim
}

type turn struct {
	ctx    context.Context
	cancel context.CancelCauseFunc
	// onInterrupt ends a wait that ctx does not. It may be nil.
	onInterrupt func()
}

// claim is a wait for a turn if urgent is nil, and otherwise for a share.
type claim struct {
	urgent func() bool
	// goesFirst is set once a task has let it go first. It then stays urgent, or each would wait for the other.
	goesFirst bool
}

func (k *claim) isForTurn() bool { return k.urgent == nil }

func (k *claim) isUrgent() bool { return k.goesFirst || k.urgent != nil && k.urgent() }

// overtakes reports whether a task must let the claim go first.
func (k *claim) overtakes() bool {
	k.goesFirst = k.isUrgent()
	return k.goesFirst
}

// patience is how long an urgent node waits before it interrupts a turn. Most turns end sooner, unless a server is silent.
const patience = 100 * time.Millisecond

// errInterrupted is the error for all calls in a turn that a node has interrupted.
var errInterrupted = errors.New("a node with replicas had to fail over, or to drop one")

// begin waits for a turn. Its calls end with ctx at the latest.
func (t *turns) begin(ctx context.Context) {
	own := &claim{}
	t.claims = append(t.claims, own)
	t.mon.Await(context.Background(), pace.Never, func() bool {
		return t.current == nil && t.shares == 0 && t.claims[0] == own && !slices.ContainsFunc(t.claims, (*claim).overtakes)
	})
	t.withdraw(own)
	t.current = &turn{}
	t.current.ctx, t.current.cancel = context.WithCancelCause(ctx)
}

// end ends the turn in progress.
func (t *turns) end() {
	t.current.cancel(nil)
	t.current = nil
	t.mon.Changed()
}

// isHeld reports whether a task has a turn. Other goroutines may then see changes that will be taken back.
func (t *turns) isHeld() bool { return t.current != nil }

// isInterrupted reports whether a node has interrupted the turn in progress.
func (t *turns) isInterrupted() bool {
	return t.current != nil && errors.Is(context.Cause(t.current.ctx), errInterrupted)
}

// share waits for a share, and reports whether it has got one. It gives up once needed returns false. Only while urgent returns true
// does it go before the tasks that have come earlier, and interrupt a turn.
func (t *turns) share(needed, urgent func() bool) bool {
	own := &claim{urgent: urgent}
	t.claims = append(t.claims, own)
	defer t.withdraw(own)
	mayEnter := func() bool {
		earlier := t.claims[:slices.Index(t.claims, own)]
		return t.current == nil && (own.isUrgent() || !slices.ContainsFunc(earlier, (*claim).isForTurn))
	}
	isOver := func() bool { return mayEnter() || !needed() }
	for !isOver() {
		t.mon.Await(context.Background(), pace.Never, func() bool { return isOver() || urgent() && t.current.ctx.Err() == nil })
		if !t.mon.Await(context.Background(), t.mon.World.Clock()+patience, isOver) && urgent() {
			t.interrupt()
		}
	}
	if !mayEnter() {
		return false
	}
	t.shares++
	return true
}

// unshare gives a share back.
func (t *turns) unshare() {
	t.shares--
	t.mon.Changed()
}

func (t *turns) interrupt() {
	t.current.cancel(errInterrupted)
	if t.current.onInterrupt != nil {
		t.current.onInterrupt()
	}
}

func (t *turns) withdraw(own *claim) {
	t.claims = slices.DeleteFunc(t.claims, func(k *claim) bool { return k == own })
	if len(t.claims) > 0 {
		t.mon.Changed()
	}
}
