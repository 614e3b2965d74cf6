package ioloop

import (
	"context"
	"slices"
	"testing"
)

// queue is a loop that refuses some calls, and then keeps them until the test makes them.
type queue struct {
	name     string
	refusals int
	calls    chan<- func()
}

func (q *queue) Post(f func()) bool {
	if q.refusals > 0 {
		q.refusals--
		return false
	}
	q.calls <- f
	return true
}

func TestAFullLoopIsAskedAgainAndDelaysNoOther(t *testing.T) {
	calls := make(chan func(), 8)
	loops := []*queue{{name: "full", refusals: 2, calls: calls}, {name: "free", calls: calls}}
	wait := func(ctx context.Context, signal <-chan struct{}) bool {
		(<-calls)()
		return Receive(ctx, signal)
	}
	var order []string
	complete := AwaitAll(t.Context(), wait, loops, func(q *queue, done func()) {
		order = append(order, q.name)
		done()
	})
	if !complete || len(calls) > 0 || !slices.Equal(order, []string{"free", "full"}) {
		t.Errorf("the result is %v after calls on %v, and %d calls are left", complete, order, len(calls))
	}
}

func TestAnEndedContextEndsOnlyTheWaiting(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	for refusals, want := range [][]string{{"first", "second"}, {"second"}} {
		calls := make(chan func(), 8)
		loops := []*queue{{name: "first", refusals: refusals * 1000, calls: calls}, {name: "second", calls: calls}}
		var called []string
		complete := AwaitAll(ctx, Receive, loops, func(q *queue, done func()) {
			called = append(called, q.name)
			done() // must not block the loop, although nobody waits
		})
		for len(calls) > 0 {
			(<-calls)()
		}
		if complete || !slices.Equal(called, want) {
			t.Errorf("the result is %v after calls on %v, want false and %v", complete, called, want)
		}
	}
}
