package topology

import (
	"context"
	"time"

	"ringmain/internal/pace"
	"ringmain/internal/remote"
	"ringmain/internal/state"
	"ringmain/router"
)

// A Controller uses its World to control the servers and the event loops. Each method returns when its work is done, or its context
// has ended. When the Controller has to stop, all methods return at once.
//
// Several goroutines call the methods. But Serve and Hold, and Declare and Announce of Lists, are only called one at a time.
type World interface {
	Now() time.Time

	// Call sends a command to a database of a server, and returns the reply in RESP2. After an error, it is unknown
	// whether the server has executed the command, or will still execute it. But the server never executes the command
	// after a later one, even if this process has closed the connection in between.
	Call(ctx context.Context, server, database int, args ...string) (reply []byte, err error)
	// CallAll is Call for each element, at the same time. It sets their results.
	CallAll(ctx context.Context, calls []remote.Call)

	// TakeOut makes every event loop stop using a server. Commands that are pending on this server fail.
	TakeOut(server int, reason string)
	// Hold makes every event loop use the view, but commands for the server wait until Serve is called. When Hold
	// returns, no commands are pending at the vacated places.
	Hold(server int, view router.View, vacated []state.Vacated)
	// Serve makes every event loop use the given view, and use each server in the given way. It does so even if hurry ends, but then
	// soon stops waiting for silent servers.
	Serve(hurry context.Context, view router.View, servers []state.Use)
	// TakeMissed returns the keys that event loops have recorded for a server that is out, and
	// removes them from the recording. The flags stay set until ForgetMissed is
	// called.
	TakeMissed(server int) state.Missed
	// ForgetMissed ends the recording for a server.
	ForgetMissed(server int)
}

// Lists has the methods that a Controller needs to change the list of servers. Its World implements them.
type Lists interface {
	// Connect puts a new server into a server slot, so that later calls for this slot go to the new server. If to.Name is
	// "", the slot is empty from now on. It does not wait.
	Connect(server int, to state.Listed)
	// Declare sets what the following calls of Announce and World.Serve pass on, besides their arguments. It does not wait.
	Declare(state.Declaration)
	// Announce tells all proxies which servers and which view will be used next, so that they stop using the places that
	// keys will leave. It returns when no proxy uses these places any more. World.Serve then completes the change, or
	// cancels it. After an error, it must cancel it.
	Announce(ctx context.Context, servers []state.Use, view router.View) error
	// CloseOlder closes old connections to a server: all connections for clients' commands that may have been opened before the
	// last change that gave keys to other servers.
	CloseOlder(ctx context.Context, server int) error
}

// Nodes has the methods that a Controller needs for nodes with replicas. Its World implements them. All but the first carry out the
// op of package replset with the same name.
type Nodes interface {
	// CallAt is World.Call for database 0 of the server at an address. Its promise about the order holds among the calls of CallAt,
	// including those of earlier coordinators.
	CallAt(ctx context.Context, address string, args ...string) (reply []byte, err error)
	// Spread is about the plan of the latest call of World.Serve. It does not wait for the permits.
	Spread(ctx context.Context, server int, address string) (effective time.Time, err error)
	// Guard is called after World.Serve has passed on a Replication for a node in use.
	Guard(ctx context.Context, server int) error
	// FinishCommands is called when all proxies hold the commands for the node.
	FinishCommands(ctx context.Context, server int)
}

// lockedWorld is a World for a caller that has the Controller's lock. It gives the lock up while a method waits.
type lockedWorld struct {
	mon   *pace.Monitor
	world World
	// lists is nil if the World cannot change the list.
	lists Lists
	// context returns the context for the next call.
	context func() context.Context
}

// within returns the same world for calls with another context.
func (w lockedWorld) within(ctx context.Context) lockedWorld {
	w.context = func() context.Context { return ctx }
	return w
}

// try calls f without the lock, unless the context has ended. If it ends before f has succeeded, its cause is the result.
func (w *lockedWorld) try(f func(context.Context) error) (err error) {
	ctx := w.context()
	if ctx.Err() == nil {
		w.mon.Unlocked(func() { err = f(ctx) })
		if err == nil {
			return nil
		}
	}
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return err
}

func (w *lockedWorld) Now() time.Time { return w.world.Now() }

func (w *lockedWorld) Call(server, database int, args ...string) (reply []byte, err error) {
	err = w.try(func(ctx context.Context) (err error) {
		reply, err = w.world.Call(ctx, server, database, args...)
		return err
	})
	return reply, err
}

func (w *lockedWorld) CallAll(calls []remote.Call) {
	err := w.try(func(ctx context.Context) error {
		w.world.CallAll(ctx, calls)
		return ctx.Err()
	})
	for i := range calls {
		if k := &calls[i]; err != nil && (k.Err != nil || k.Reply == nil) {
			k.Err = err
		}
	}
}

func (w *lockedWorld) TakeOut(server int, reason string) {
	w.mon.Unlocked(func() { w.world.TakeOut(server, reason) })
}

func (w *lockedWorld) Hold(server int, view router.View, vacated []state.Vacated) {
	w.mon.Unlocked(func() { w.world.Hold(server, view, vacated) })
}

func (w *lockedWorld) Serve(hurry context.Context, view router.View, servers []state.Use) {
	w.mon.Unlocked(func() { w.world.Serve(hurry, view, servers) })
}

func (w *lockedWorld) TakeMissed(server int) (missed state.Missed) {
	w.mon.Unlocked(func() { missed = w.world.TakeMissed(server) })
	return missed
}

func (w *lockedWorld) ForgetMissed(server int) {
	w.mon.Unlocked(func() { w.world.ForgetMissed(server) })
}

func (w *lockedWorld) Connect(server int, to state.Listed) { w.lists.Connect(server, to) }

func (w *lockedWorld) Announce(servers []state.Use, view router.View) error {
	return w.try(func(ctx context.Context) error { return w.lists.Announce(ctx, servers, view) })
}

func (w *lockedWorld) CloseOlder(server int) error {
	return w.try(func(ctx context.Context) error { return w.lists.CloseOlder(ctx, server) })
}
