// Package pools runs the pools of a process. Each pool has a source of servers, health checks, and perhaps a rerouter. All changes
// of their servers go through package pipeline.
package pools

import (
	"cmp"
	"context"
	"iter"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"ringmain/internal/api"
	"ringmain/internal/backend"
	"ringmain/internal/config"
	"ringmain/internal/credentials"
	"ringmain/internal/fleet"
	"ringmain/internal/fleet/patterns"
	"ringmain/internal/fleet/rotation"
	"ringmain/internal/pools/copies"
	"ringmain/internal/pools/direct"
	"ringmain/internal/pools/pipeline"
	"ringmain/internal/store"
	"ringmain/internal/topology/coordination"
	"ringmain/proxy"
	"ringmain/router"
)

// Settings are the parameters of New.
type Settings struct {
	World     World
	Config    *config.Config
	Passwords *credentials.Passwords
	// Incarnation is a random number for each process. It is part of the names of connections to
	// servers.
	Incarnation string
	// Member is the name of this proxy in a fleet. The default is fleet.MemberName.
	Member string
	// Release is the version of the program.
	Release string
	// OnQuorum opens a store on a quorum. Several proxies can keep their common decisions in this store. timeout limits each
	// operation of the store.
	OnQuorum func(quorum string, timeout time.Duration) store.Store
	// QuorumKeys returns a function that reports whether a key is stored on a quorum, according to the given configuration.
	// Any goroutine may call this function.
	QuorumKeys func(*config.Config) func(key []byte) bool
	// Background runs a function on its own goroutine. When the process stops, the context of the function ends, and the
	// process waits until the function has returned. If the function returns an error, the whole process stops.
	Background func(func(context.Context) error)
	Log        *slog.Logger
	// Clients tells what clients have done. If it is nil, nobody looks for uses of keys, for records, or for the costs of adopt and drain.
	Clients Clients
	// Badge is the badge from the process that this one replaces, see Change.Badge. It is "" if there is none.
	Badge string
	// Sidecar is nil unless the configuration is a result of its method Adapt.
	Sidecar *Sidecar
	// Files limits the dedicated connections of all pools. It may be nil.
	Files *backend.Files
	// Logins returns a copy of the clients' logins, which the members of a fleet compare. It must not block, and may be nil.
	Logins func() []rotation.Login
}

// Pools runs all pools of a process. Once Start has returned, any goroutine may call the exported methods, but only one reload may
// be in progress.
type Pools struct {
	world       World
	passwords   *credentials.Passwords
	incarnation string
	member      coordination.Naming // the name of this proxy in a fleet
	maxMembers  int                 // topology.max_members
	release     string
	background  func(func(context.Context) error)
	log         *slog.Logger

	current  atomic.Pointer[version]
	loops    loops
	pipeline *pipeline.Pipeline
	guard    *copies.Guard
	store    store.Store // where several proxies store their decisions; nil if this proxy decides alone or only follows others
	first    *Change     // from New until Start
	versions int         // of pools that reroute and were made by a reload, see pool.connName
	starting []*pool     // see Await

	patterns     *patterns.Table
	patternWatch *patternWatch // nil without UseQuorums

	sidecar  *Sidecar
	files    *backend.Files
	clients  Clients
	logins   func() []rotation.Login
	together together
	refusals atomic.Pointer[[]api.Cost] // the costs for which the latest reload was refused, or nil
	reloaded chan struct{}              // wakes watchRecords

	checkingFiles sync.Mutex // see CheckFiles
}

// version has the pools in force. It is immutable.
type version struct {
	*pipeline.Table
	pools map[string]*pool // the same as in the table
	// invalidated is the counter near.Stats.Invalidated of all earlier near caches.
	invalidated uint64
}

// New finds the servers of the pools, and starts the embedded ones. The start is a reload from an empty configuration, which the
// method Start completes. Close must be called even after an error.
func New(set Settings) (*Pools, error) {
	all := &Pools{world: set.World, passwords: set.Passwords, incarnation: set.Incarnation, background: set.Background, log: set.Log}
	all.maxMembers = set.Config.Topology.MaxMembers
	all.member = fleet.NamingOf(set.Config, cmp.Or(set.Member, fleet.MemberName(set.Config, set.Incarnation)))
	all.release = set.Release
	all.patterns = patterns.NewTable(patterns.FileOf(set.Config, nil))
	all.clients, all.logins = set.Clients, set.Logins
	all.sidecar, all.files = set.Sidecar, set.Files
	all.reloaded = make(chan struct{}, 1)
	all.loops.world = set.World
	all.current.Store(&version{Table: pipeline.Empty()})
	all.pipeline = pipeline.New(&all.loops)
	guarding := copies.Settings{Proxy: guarded{all}, World: set.World, Incarnation: set.Incarnation, QuorumKeys: set.QuorumKeys, Log: set.Log}
	all.guard = copies.New(guarding, set.Config, set.Badge)
	c, err := all.newChange(set.Config)
	if err != nil {
		return all, err
	}
	if err := all.Prepare(context.Background(), c); err != nil {
		return all, err
	}
	for _, p := range inOrder(c.made) {
		p.findArrival(context.Background())
	}
	all.first = c
	all.current.Store(c.next)
	all.store, err = all.openStore(&set)
	return all, err
}

// cfg returns the configuration in force.
func (all *Pools) cfg() *config.Config { return all.current.Load().Config }

// pool returns a pool in force, or nil.
func (all *Pools) pool(name string) *pool { return all.current.Load().pools[name] }

// inOrder returns pools in the order of their names.
func inOrder(byName map[string]*pool) iter.Seq2[string, *pool] {
	return func(yield func(string, *pool) bool) {
		for _, name := range slices.Sorted(maps.Keys(byName)) {
			if !yield(name, byName[name]) {
				return
			}
		}
	}
}

// Configure sets the fields of cfg that are about pools. Before Start, the event loops get no servers yet.
func (all *Pools) Configure(cfg *proxy.Config) {
	all.current.Load().Configure(cfg)
	if all.first != nil {
		cfg.Snapshot, cfg.Backends, cfg.Readers, cfg.Near = router.Empty(), nil, nil, nil
	}
}

// Start gives the running event loops their pools. They run until ctx ends, which must be the context of Settings.Background.
func (all *Pools) Start(ctx context.Context, list []Loop) {
	all.loops = loops{all.world, ctx, list}
	all.apply(all.first)
	all.first = nil
	if p := all.pool(all.cfg().OnlyPool()); p != nil && p.sidecar != nil {
		p.checks.tellAll(ctx) // so that the first client finds a fleet's patterns refused
	}
	all.background(all.guard.WarnOfLeftovers)
	if all.patternWatch != nil {
		all.background(all.patternWatch.run)
	}
	if all.clients != nil {
		all.background(all.watchPairs)
		all.background(all.watchRecords)
	}
}

// Close closes the store and stops the embedded servers. Call it after the event loops have ended.
func (all *Pools) Close() error {
	if all.first != nil {
		all.first.discard()
	}
	for _, p := range all.current.Load().pools {
		p.closeEmbedded(nil)
	}
	if all.store == nil {
		return nil
	}
	return all.store.Close()
}

// ScopeOf returns which keys the clients of a listener can reach. pool is the pool that the
// listener is bound to, or "".
func (all *Pools) ScopeOf(pool string) (router.Scope, bool) {
	return all.current.Load().Snapshot.ScopeOf(pool)
}

// Operator returns the api.Operator for these pools.
func (all *Pools) Operator() api.Operator { return &operator{all} }

// OutdatedNodes is fleet.OutdatedNodes for a pool of a configuration.
func OutdatedNodes(ctx context.Context, cfg *config.Config, pool string) string {
	a, err := direct.Of(cfg, pool)
	if err != nil {
		return ""
	}
	return fleet.OutdatedNodes(ctx, cfg.Pools[pool], a.Target)
}
