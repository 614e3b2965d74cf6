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

	"ringmain/internal/pace"
	"ringmain/internal/state"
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
	// HeedsStops reports whether the servers of a cache can announce their stop. It must not wait, and may be nil.
	HeedsStops func() bool
	// MaxOut returns how many of n servers may be out at the same time. If more are out, the keys of those that failed
	// last are not rerouted.
	MaxOut func(n int) int
	// Incarnation identifies the Controller. It is different in each process. The Controller's
	// connections to servers are named peers.Name(Incarnation).
	Incarnation string
	// Interval is the time between two inspections of each server, and the pause before a retry.
	Interval time.Duration
	Pace     pace.World
	Log      *slog.Logger
	// Fleet is nil for a sole proxy. Otherwise, World makes all proxies follow the Controller.
	Fleet *FleetSettings
	// Previous says how an earlier Controller of this process used the servers. If it is nil, there was none, or Fleet is
	// set. A Controller that starts then finds out from the markers which servers were in use last.
	Previous *Final
	// Forced is set if an operator has skipped the checks of the reload that starts this Controller. A server whose data may be
	// old then waits for Adopt, instead of being emptied.
	Forced bool
	// Ask asks the server at any address about itself, and returns the zero Process if there is no answer in bounded time,
	// or before ctx ends.
	// If Ask is nil, promoted replicas are not recognised.
	Ask func(ctx context.Context, address string) Process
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
	// Show is nil unless the start must wait for rivals. The Controller's connections then begin as peers.ReaderName, and Show says whether
	// later calls use their proper name.
	Show func(on bool)
	// Pin makes the later calls to a server fail unless they reach the process with a run id, or any process again if that is "". It must
	// not wait, and may be nil.
	Pin func(server int, runID string)
	// PinAt is Pin for Nodes.CallAt. It must be set if Copies is.
	PinAt func(address, runID string)
	// Misses reports whether most proxies do not get the echoes or notices of the replica at an address, which belongs to the node in a
	// slot. It must not wait, and may be nil.
	Misses func(slot int, address string) bool
	// ModuleRefusals returns backend.Facts.ModuleRefusals for the server in a slot. It must not wait, and may be nil.
	ModuleRefusals func(slot int) int64
	// Routing returns a new value with the routes in force. It must not wait, and may be nil.
	Routing func() *state.Routing
	// EvictionPolicy returns the maxmemory-policy of the server in a slot, or "". It must not wait, and may be nil. Under allkeys-lfu,
	// the World must apply ForLFU.
	EvictionPolicy func(slot int) string
	// NeedsRewrite reports whether the append-only file of the server at an address may not load. It must not wait, and may be nil.
	NeedsRewrite func(address string) bool
	// CheckNumbers returns a state.Refusal if an adoption would lose numbers of counters. It must cover the newcomers in its argument, and
	// any others that the pool has published. It may wait, and may be nil.
	CheckNumbers func(ctx context.Context, newcomers []state.Listed, empty bool) error
	// StatusChanged is called whenever the status of a server changes. It may wait. Calls for different servers can overlap.
	StatusChanged func(server int, s state.Status)
	// Ended is called when rerouting ends. It must not wait, and may be nil.
	Ended func(reason string)
}
