// Package pools runs the pools of a process. It finds their servers, watches their health, and
// tells the event loops where keys are served.
package pools

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"ringmain/internal/admin"
	"ringmain/internal/backend"
	"ringmain/internal/config"
	"ringmain/internal/credentials"
	"ringmain/internal/ioloop"
	"ringmain/internal/pools/embedded"
	"ringmain/internal/pools/follow"
	"ringmain/internal/pools/store"
	"ringmain/proxy"
	"ringmain/proxy/local"
	"ringmain/router"
)

// Settings are the parameters of New.
type Settings struct {
	Config    *config.Config
	Passwords *credentials.Passwords
	// Incarnation is a random number for each process. It is part of the names of connections to
	// servers.
	Incarnation string
	// OnQuorum opens a store on a quorum. Several proxies can keep their common decisions in this store. timeout limits each
	// operation of the store.
	OnQuorum func(quorum string, timeout time.Duration) store.Store
	// QuorumKeys returns a function that reports whether a key is stored on a quorum, according to the given configuration.
	// Any goroutine may call this function.
	QuorumKeys func(*config.Config) func(key []byte) bool
	// Background runs a function on its own goroutine. When the process stops, the context of the function ends, and the
	// process waits until the function has returned. If the function returns an error, the whole process stops. When a reload
	// adds a pool, Pools uses Background for the health checks of this pool.
	Background func(func(context.Context) error)
	Log        *slog.Logger
	// Badge is the badge from the process that this one replaces, see BadgeAfter. It is "" if there is none.
	Badge string
}

// Loop is an event loop and the part of the proxy that runs on it.
type Loop struct {
	ioloop.Loop
	Core *proxy.Core
}

// Pools runs all pools of a process. Any goroutine may call its exported methods once Start has
// returned.
type Pools struct {
	current     atomic.Pointer[config.Config]
	passwords   *credentials.Passwords
	incarnation string
	quorumKeys  func(*config.Config) func(key []byte) bool // see Settings
	log         *slog.Logger

	inUse      atomic.Pointer[servers] // see the method servers
	near       atomic.Pointer[nearCaches]
	background func(func(context.Context) error)
	renewed    []*backend.Options // see renewOptions
	free       freeNumbers
	connNames  int // how many names nameConns has made
	health     *checker
	badges     *badges
	moved      chan struct{}                // see keysMoved
	store      store.Store                  // where several proxies store their decisions; nil if this proxy decides alone or only follows others
	embedded   map[string]*embedded.Servers // by pool
	loops      []Loop
	work       []func(context.Context) error // the functions that Start returns
}

// New finds the servers of the pools, and starts the embedded ones. Close must be called even after
// an error.
func New(set Settings) (*Pools, error) {
	all := &Pools{passwords: set.Passwords, incarnation: set.Incarnation, quorumKeys: set.QuorumKeys, background: set.Background, log: set.Log, badges: newBadges(),
		moved: make(chan struct{}, 1), embedded: map[string]*embedded.Servers{}}
	all.current.Store(set.Config)
	if b := follow.Parse(set.Badge); b.Placement == follow.PlacementOf(set.Config) {
		all.badges.set(b)
	}
	s, err := all.buildServers()
	if err != nil {
		return all, err
	}
	all.inUse.Store(s)
	all.buildHealth(s)
	all.store, err = all.openStore(&set)
	return all, err
}

// cfg returns the configuration in force. Any goroutine may call it.
func (all *Pools) cfg() *config.Config { return all.current.Load() }

// servers returns the servers of all pools. Any goroutine may call it. If a reload adds or removes pools, later calls
// return another value.
func (all *Pools) servers() *servers { return all.inUse.Load() }

// Configure sets the servers and the placement of keys in cfg, the configuration of the proxy.
func (all *Pools) Configure(cfg *proxy.Config) {
	s := all.servers()
	cfg.Snapshot, cfg.Backends, cfg.Readers, cfg.Preconnect = s.snapshot, s.options, s.readers, s.preconnect
	cfg.Unserved, cfg.Hedges, cfg.StrictKeys = all.unserved(s), Hedges(all.cfg()), strictKeys(all.cfg())
	cfg.Near = all.nearCache(s)
	all.near.Store(&nearCaches{cache: cfg.Near})
}

// Start is called when the event loops run. The caller must run each of the returned functions on its own goroutine. These
// functions return when their context ends. If one of them returns an error, the process cannot continue.
func (all *Pools) Start(loops []Loop) []func(context.Context) error {
	all.loops = loops
	all.buildRerouters()
	return append(all.work, all.warnOfLeftovers)
}

// Close closes the store and stops the embedded servers. Call it after the event loops have ended.
func (all *Pools) Close() error {
	var errs []error
	if all.store != nil {
		errs = append(errs, all.store.Close())
	}
	for _, servers := range all.embedded {
		errs = append(errs, servers.Close())
	}
	return errors.Join(errs...)
}

// ScopeOf returns which keys the clients of a listener can reach. pool is the pool that the
// listener is bound to, or "".
func (all *Pools) ScopeOf(pool string) (router.Scope, bool) {
	return all.servers().snapshot.ScopeOf(pool)
}

// Verdicts returns the states of the servers, for INFO.
func (all *Pools) Verdicts() []local.Verdict {
	hashSlots := map[string]map[string]int{} // by pool, and by the name of the server
	for pool, c := range all.servers().clusters {
		hashSlots[pool] = hashSlotsOf(c.Map())
	}
	var list []local.Verdict
	for _, s := range all.health.list() {
		v := s.verdict()
		if n, ok := hashSlots[s.pool][s.name]; ok {
			v.More = fmt.Sprintf(",hash_slots=%d", n)
		}
		list = append(list, v)
	}
	return list
}

// Fields returns additional fields for a pool's line in INFO, such as the epoch of the plan.
func (all *Pools) Fields(pool string) string {
	if c := all.servers().clusters[pool]; c != nil {
		return c.infoFields()
	}
	r := all.servers().rerouting[pool]
	if r == nil || r.View() == nil {
		return ""
	}
	v := r.View()
	differ := 0
	if r.Differs() != "" {
		differ = 1
	}
	return fmt.Sprintf(",epoch=%d,coordinator=%s,permit_ms=%.0f,nodes_differ=%d", v.Epoch, v.Coordinator, v.PermitSeconds*1000, differ)
}

// Operator returns the admin.Operator for these pools.
func (all *Pools) Operator() admin.Operator { return &operator{all} }

// Servers returns the names of the servers, for metrics. They have the same order as the servers in the event loops.
func (all *Pools) Servers() []admin.Server {
	var list []admin.Server
	for _, s := range all.health.list() {
		list = append(list, admin.Server{Pool: s.pool, Node: s.name})
	}
	return list
}
