// Package copies looks after the keys that stay behind on servers that Ringmain shares with others, and so does not sweep. Before a
// reload, it searches for old copies that clients would see again, unless other proxies show by their badges that the keys are
// current. It deletes keys only if an operator asks for it.
package copies

import (
	"context"
	"log/slog"
	"sync/atomic"

	"ringmain/internal/backend"
	"ringmain/internal/config"
	"ringmain/internal/pace"
	"ringmain/internal/pools/direct"
	"ringmain/internal/pools/follow"
	"ringmain/internal/state"
	"ringmain/router"
)

// Proxy is what the package needs to know about this process. Any goroutine may call its methods.
type Proxy interface {
	// Present returns the state of the pools.
	Present() *Present
	// Snapshot returns the snapshot that the event loops use. It fails if ctx ends.
	Snapshot(ctx context.Context) (*router.Snapshot, error)
	// PendingKills returns the closed connections on which late writes may still arrive at servers, present and former ones.
	PendingKills(ctx context.Context) []backend.PendingKill
	// ShowBadge makes the connection for the health checks of a server show the result of Guard.Badge.
	ShowBadge(ctx context.Context, pool, address string)
}

// Present is the state of the pools at one moment. It is immutable.
type Present struct {
	File    *config.Config            // as it was loaded; the same pointer until the next reload
	Config  *config.Config            // a copy of File, with the primaries in use
	Access  map[string]*direct.Access // by pool
	Servers []Server                  // by number
}

// Server is a server of a pool. Name is "" if no server has this number.
type Server struct {
	router.Server
	Replica bool
	Down    bool
	Process string // the last known run id, or ""
	// Condition is why it is out of use.
	Condition state.Condition
}

// Primaries returns the servers of a pool, without replicas.
func (p *Present) Primaries(pool string) (list []router.Server) {
	for _, s := range p.Servers {
		if s.Pool == pool && s.Name != "" && !s.Replica {
			s.Weight = max(1, s.Weight)
			list = append(list, s.Server)
		}
	}
	return list
}

// addresses returns the present address of each server in a snapshot, or "".
func (p *Present) addresses(placed *router.Snapshot) []string {
	list := make([]string, len(placed.Servers))
	for i := range min(len(list), len(p.Servers)) {
		list[i] = p.Servers[i].Address
	}
	return list
}

// Settings are the parameters of New.
type Settings struct {
	Proxy Proxy
	World pace.World
	// Incarnation identifies this process in the names of its connections.
	Incarnation string
	// QuorumKeys returns a function that reports whether a key is stored on a quorum, according to the given configuration.
	// Any goroutine may call this function.
	QuorumKeys func(*config.Config) func(key []byte) bool
	Log        *slog.Logger
}

// Guard keeps clients from seeing old copies. Any goroutine may call its methods.
type Guard struct {
	Settings
	badges      *badges
	abandoned   abandoned
	moved       chan struct{} // see Resample
	isSampleDue atomic.Bool
	samples     atomic.Pointer[map[string]Sample] // the latest, or nil
}

// New returns the guard of a process that starts with cfg. inherited is the badge of the process that it replaces, or "".
func New(set Settings, cfg *config.Config, inherited string) *Guard {
	g := &Guard{Settings: set, badges: newBadges(set.World.Now), moved: make(chan struct{}, 1)}
	if b := follow.Parse(inherited); b.Placement == follow.PlacementOf(cfg) {
		g.badges.set(b)
	}
	return g
}

// Badge returns the badge of this proxy, as the end of the name of a connection. It is "" until the badge is known.
func (g *Guard) Badge() string { return g.badges.suffix() }
