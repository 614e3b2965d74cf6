// Package topology decides how the servers of a managed pool are used, and changes its layout. When a server of a cache fails,
// the other servers take over its keys, in refuge databases that hold nothing else. When the failed
// server is back, its outdated keys are deleted. A Controller does this in steps. Their order
// ensures that no read returns a value that is older than the last acknowledged one. DESIGN.md
// describes the protocol.
package topology

import (
	"context"
	"log/slog"
	"time"

	"ringmain/internal/pools/remote"
	"ringmain/internal/pools/state"
	"ringmain/router"
)

// Settings are the parameters of New. The Controller only reads them.
type Settings struct {
	Pool string
	// Servers has the servers of the pool. The index of a server is its server slot.
	Servers []state.Listed
	// Refuge is the number of the refuge database, or 0 for a durable pool.
	Refuge int
	// Flush is set if each server that returns must be emptied completely.
	Flush bool
	// MaxOut returns how many of n servers may be out at the same time. If more are out, the keys of those that failed
	// last are not rerouted.
	MaxOut func(n int) int
	// Incarnation identifies the Controller. It is different in each process. The Controller's
	// connections to servers are named NamePrefix + Incarnation.
	Incarnation string
	// Interval is the time between two inspections of each server, and the pause before a retry.
	Interval time.Duration
	Log      *slog.Logger
	// Fleet is nil for a sole proxy. Otherwise, World makes all proxies follow the Controller.
	Fleet *FleetSettings
	// Previous says how an earlier Controller of this process used the servers. If it is nil, there was none, or Fleet is
	// set. A Controller that starts then finds out from the markers which servers were in use last.
	Previous *Final
	// Forced is set if an operator has skipped the checks of the reload that starts this Controller. A server whose data may be
	// old then waits for Adopt, instead of being emptied.
	Forced bool
	// Ask asks the server at any address about itself, and returns the zero Process if there is no answer in bounded time.
	// If Ask is nil, promoted replicas are not recognised.
	Ask func(address string) Process
	// Hashing has the hash settings that belong to Servers.
	Hashing state.Hashing
	// Owner is Layout.Owner, except in some tests.
	Owner func(state.Layout) (func(key []byte) int, error)
	// Slots is the number of server slots, or 0 for MaxSlots.
	Slots int
	// Moves is nil if keys never move with their servers. Otherwise, World must implement Lists.
	Moves *Moves
	// Copies is nil if nodes never have replicas. Otherwise, World must implement Lists and Nodes.
	Copies *Copies
	// Seed is a random text that differs in each process. Ids and the names of moves are made from it. If it is "", the pool
	// neither has an id, nor looks for other pools.
	Seed string
	// Pin makes the later calls to a server fail unless they reach the process with a run id, or any process again if that is "". It may
	// be nil.
	Pin func(server int, runID string)
	// PinAt is Pin for Nodes.CallAt. It must be set if Copies is.
	PinAt func(address, runID string)
	// Await lets a request wait until done is closed, and returns false if ctx ends first. It may be nil.
	Await func(ctx context.Context, done <-chan struct{}) bool
	// StatusChanged is called on Run's goroutine whenever the status of a server changes.
	StatusChanged func(server int, s state.Status)
	// Ended is called on Run's goroutine when rerouting ends. It may be nil.
	Ended func(reason string)
}

// A Controller uses its World to control the servers and the event loops. A single goroutine calls its methods. Each
// method returns when its work is done. When the Controller has to stop, all methods return at once, and Wait returns
// false.
type World interface {
	Now() time.Time
	// Wait blocks until the given time, or until there are new reports or requests for the Controller. If one of them has
	// arrived since the last call, Wait returns at once.
	Wait(until time.Time) bool

	// Call sends a command to a database of a server, and returns the reply in RESP2. After an error, it is unknown
	// whether the server has executed the command, or will still execute it. But the server never executes the command
	// after a later one, even if this process has closed the connection in between.
	Call(server, database int, args ...string) (reply []byte, err error)

	// TakeOut makes every event loop stop using a server. Commands that are pending on this server fail.
	TakeOut(server int, reason string)
	// Hold makes every event loop use the view, but commands for the server wait until Serve is called. When Hold
	// returns, no commands are pending at the vacated places.
	Hold(server int, view router.View, vacated []state.Vacated)
	// Serve makes every event loop use the given view, and use each server in the given way.
	Serve(view router.View, servers []state.Use)
	// TakeMissed returns the keys that event loops have recorded for a server that is out, and
	// removes them from the recording. The flags stay set until ForgetMissed is
	// called.
	TakeMissed(server int) state.Missed
	// ForgetMissed ends the recording for a server.
	ForgetMissed(server int)
}

// Batches is a World that can call several servers at the same time. A switch then holds commands for a few round trips, however many
// servers there are.
type Batches interface {
	// CallAll is World.Call for each element. It sets their results.
	CallAll([]remote.Call)
}
