package simtest

import (
	"context"
	"fmt"
	"iter"
	"runtime/debug"
	"slices"
	"time"

	"ringmain/internal/ioloop/sim"
)

// simPace runs the goroutines of one process as coroutines on a loop, which looks again and again which of them can continue. It
// implements pace.World.
type simPace struct {
	s       *scene
	loop    *sim.Loop
	offset  time.Duration // of the process's clock
	tasks   []*paceTask
	current *paceTask
	idle    time.Duration // the pause before the next look
	woken   bool          // see wake
	killed  bool
	stepped func() // is called after tasks have continued; can be nil
}

type paceTask struct {
	resume func() (struct{}, bool)
	yield  func(struct{}) bool
	stop   func()
	ready  func() bool
	ended  bool
}

// processKilled is the panic that unwinds the coroutines of a killed process.
type processKilled struct{}

func newSimPace(s *scene, loop *sim.Loop) *simPace {
	p := &simPace{s: s, loop: loop, offset: s.between(time.Minute, time.Hour)}
	loop.Post(p.look)
	return p
}

// look lets each task continue whose wait is over, and plans the next look.
func (p *simPace) look() {
	p.idle = min(2*p.idle+100*time.Microsecond, 10*time.Millisecond)
	if p.step() {
		p.idle = 0
	}
	p.loop.After(p.idle+p.s.between(0, 200*time.Microsecond), p.look)
}

// step lets each task continue whose wait is over, and reports whether there was one.
func (p *simPace) step() (continued bool) {
	for i := 0; i < len(p.tasks); i++ { // tasks can start others
		if t := p.tasks[i]; t.ready() {
			p.current = t
			continued = true
			t.resume()
		}
	}
	if !continued {
		return false
	}
	p.tasks = slices.DeleteFunc(p.tasks, func(t *paceTask) bool { return t.ended })
	if p.stepped != nil {
		p.stepped()
	}
	return true
}

// wake lets tasks continue without waiting for the next look.
func (p *simPace) wake() {
	if p.woken || p.killed {
		return
	}
	p.woken = true
	p.loop.AtEnd(func() {
		for p.step() {
		}
		p.woken = false
	})
}

// kill ends all tasks.
func (p *simPace) kill() {
	p.killed = true
	for i := 0; i < len(p.tasks); i++ { // deferred calls can start tasks
		p.current = p.tasks[i]
		p.current.stop()
	}
	p.tasks = nil
}

func (p *simPace) Now() time.Time       { return p.s.clients.Now() }
func (p *simPace) Clock() time.Duration { return p.s.w.Now() + p.offset }

func (p *simPace) Uint64() uint64 { return p.s.w.Rand().Uint64() }

func (p *simPace) Go(f func()) <-chan struct{} {
	t, ended := &paceTask{ready: func() bool { return true }}, make(chan struct{})
	t.resume, t.stop = iter.Pull(func(yield func(struct{}) bool) {
		defer func() {
			if r := recover(); r != nil && r != (processKilled{}) {
				panic(fmt.Sprintf("%v\n%s", r, debug.Stack()))
			}
		}()
		t.yield = yield
		f()
		t.ended = true
		close(ended)
	})
	p.tasks = append(p.tasks, t)
	return ended
}

func (p *simPace) Wait(ctx context.Context, until time.Duration, signal <-chan struct{}) (signalled bool) {
	t, done := p.current, ctx.Done()
	t.ready = func() bool {
		select {
		case <-signal:
			signalled = true
			return true
		default:
		}
		select {
		case <-done:
			return true
		default:
			return p.Clock() >= until
		}
	}
	if !t.ready() && !t.yield(struct{}{}) {
		panic(processKilled{})
	}
	return signalled
}

func (p *simPace) WithTimeout(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	p.s.chaos.After(d, func() { cancel(context.DeadlineExceeded) })
	return timedContext{ctx}, func() { cancel(nil) }
}

// timedContext tells the end of its time from a cancellation.
type timedContext struct{ context.Context }

func (c timedContext) Err() error {
	if context.Cause(c.Context) == context.DeadlineExceeded {
		return context.DeadlineExceeded
	}
	return c.Context.Err()
}

// AfterFunc is that of direct.World. f must not wait.
func (p *simPace) AfterFunc(ctx context.Context, f func()) (stop func() bool) {
	if ctx.Done() == nil {
		return func() bool { return true }
	}
	t := &paceTask{stop: func() {}}
	t.ready = func() bool { return !t.ended && ctx.Err() != nil }
	t.resume = func() (struct{}, bool) {
		t.ended = true
		f()
		return struct{}{}, false
	}
	p.tasks = append(p.tasks, t)
	return func() bool {
		stopped := !t.ended
		t.ended = true
		return stopped
	}
}

// sleep lets the current task wait.
func (p *simPace) sleep(d time.Duration) { p.Wait(context.Background(), p.Clock()+d, nil) }
