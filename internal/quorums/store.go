package quorums

import (
	"context"
	"fmt"
	"time"

	"ringmain/internal/consensus/counter"
	"ringmain/internal/ioloop"
	"ringmain/internal/pace"
	"ringmain/internal/store"
)

// textStore keeps the common decisions of a fleet of proxies on a quorum, as texts. The quorum's counter engine
// stores them. textStore implements store.Store.
type textStore struct {
	all     *Quorums
	quorum  string
	timeout time.Duration
}

// patience is the factor by which an operation may outlast the time for a store that shows no sign of life. The engine refuses it at once
// if a majority is missing, and there is no other server to turn to, so giving up earlier would only undo its progress.
const patience = 10

// OpenStore returns a store that keeps its texts on the quorum with the given name. This quorum must be persistent.
// OpenStore must be called before Start, and the store can only be used between Start and Stop. timeout is for a store
// that shows no sign of life.
func (all *Quorums) OpenStore(quorum string, timeout time.Duration) store.Store {
	timeout *= patience
	all.textDeadlines[quorum] = timeout * 4 / 5 // ends before the caller's timeout, so that the caller gets the engine's error with the reason
	return &textStore{all, quorum, timeout}
}

// Register implements store.Store.
func (s *textStore) Register(name string) store.Register { return &textRegister{s, name} }

// Close implements store.Store. It does nothing, because the connections belong to the quorum.
func (s *textStore) Close() error { return nil }

// textRegister implements store.Register.
type textRegister struct {
	store *textStore
	name  string
}

// textAnswer is the result of Load or Swap.
type textAnswer struct {
	text     string
	revision uint64
	err      error
}

// Load implements store.Register.
func (r *textRegister) Load(ctx context.Context) (text string, revision uint64, err error) {
	a := r.run(ctx, func(e *counter.Engine, done func(textAnswer)) {
		e.Load(r.name, func(text string, revision uint64, err error) { done(textAnswer{text, revision, err}) })
	})
	return a.text, a.revision, a.err
}

// Swap implements store.Register.
func (r *textRegister) Swap(ctx context.Context, revision uint64, text string) (next uint64, swapped bool, err error) {
	a := r.run(ctx, func(e *counter.Engine, done func(textAnswer)) {
		e.Swap(r.name, revision, text, func(next uint64, err error) { done(textAnswer{revision: next, err: err}) })
	})
	return a.revision, a.revision > 0, a.err
}

// run calls begin on the quorum's event loop, to start an operation. When the operation ends, it passes its result
// to done. run waits for this result, and returns it.
func (r *textRegister) run(ctx context.Context, begin func(e *counter.Engine, done func(textAnswer))) textAnswer {
	world := r.store.all.World
	limited, cancel := world.WithTimeout(ctx, r.store.timeout)
	defer cancel()
	var answer textAnswer
	answered := make(chan struct{})
	done := func(a textAnswer) {
		answer = a
		close(answered)
	}
	q := r.store.all.current.Load().findRunner(r.store.quorum) // looked up each time, because a reload can replace the runner
	if q == nil || !q.cfg.Persistent() {
		return textAnswer{err: fmt.Errorf("a reload has removed quorum %q", r.store.quorum)}
	}
	if ioloop.PostWithRetry(limited, q.loop, func() { begin(q.counters, done) }) && world.Wait(limited, pace.Never, answered) {
		return answer
	}
	if ctx.Err() != nil {
		return textAnswer{err: fmt.Errorf("quorum %q: %w", q.name, context.Cause(ctx))}
	}
	return textAnswer{err: fmt.Errorf("quorum %q: no answer within %v", q.name, r.store.timeout)}
}
