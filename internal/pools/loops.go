package pools

import (
	"context"
	"time"

	"ringmain/internal/ioloop"
	"ringmain/internal/pace"
	"ringmain/proxy"
	"ringmain/proxy/near"
)

// Loop is an event loop and the part of the proxy that runs on it.
type Loop struct {
	ioloop.Loop
	Core *proxy.Core
}

// loops are the event loops of the process. They implement pipeline.World.
type loops struct {
	world World
	ctx   context.Context // ends when the process stops
	list  []Loop
}

// Now implements pipeline.World.
func (l *loops) Now() time.Time { return l.world.Now() }

// Loops implements pipeline.World.
func (l *loops) Loops() int { return len(l.list) }

// NearStore implements pipeline.World.
func (l *loops) NearStore(size int) near.Store { return l.world.NearStore(size) }

// Await implements pipeline.World.
func (l *loops) Await(f func(core *proxy.Core, done func())) bool { return l.await(l.ctx, f) }

// await is Await, but returns false as soon as ctx ends.
func (l *loops) await(ctx context.Context, f func(core *proxy.Core, done func())) bool {
	wait := func(ctx context.Context, signal <-chan struct{}) bool { return l.world.Wait(ctx, pace.Never, signal) }
	return ioloop.AwaitAll(ctx, wait, l.list, func(loop Loop, done func()) { f(loop.Core, done) })
}

// each calls f on every event loop. It returns when all loops have called f, or when ctx ends.
func (l *loops) each(ctx context.Context, f func(*proxy.Core)) {
	l.await(ctx, func(core *proxy.Core, done func()) {
		f(core)
		done()
	})
}

// post makes every event loop call f soon. It does not wait for these calls.
func (l *loops) post(ctx context.Context, f func(*proxy.Core)) {
	for _, loop := range l.list {
		ioloop.PostWithRetry(ctx, loop, func() { f(loop.Core) })
	}
}

// task is work that runs until a reload ends it, or the process stops.
type task struct {
	world  pace.World
	ctx    context.Context
	cancel context.CancelFunc
	ended  chan struct{}
}

// newTask returns a task that does not run yet.
func (all *Pools) newTask() *task {
	ctx, cancel := context.WithCancel(all.loops.ctx)
	return &task{all.world, ctx, cancel, make(chan struct{})}
}

// run calls f in the background. If f fails, the process stops.
func (all *Pools) run(t *task, f func(context.Context) error) {
	all.background(func(context.Context) error {
		defer close(t.ended)
		return f(t.ctx)
	})
}

// stop ends a task that runs, and waits for it.
func (t *task) stop() {
	t.cancel()
	t.world.Wait(context.Background(), pace.Never, t.ended)
}
