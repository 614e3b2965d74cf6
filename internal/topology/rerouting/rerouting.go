// Package rerouting carries out what package topology decides for a managed pool. It has the rerouter of a sole proxy, and
// what this rerouter has in common with that of a fleet.
package rerouting

import (
	"context"
	"log/slog"
	"time"

	"ringmain/internal/api"
	"ringmain/internal/backend"
	"ringmain/internal/config"
	"ringmain/internal/ioloop"
	"ringmain/internal/move"
	"ringmain/internal/pace"
	"ringmain/internal/peers"
	"ringmain/internal/state"
	"ringmain/internal/state/advice"
	"ringmain/internal/topology"
	proxyservers "ringmain/proxy/servers"
	"ringmain/router"
)

// Rerouter decides which servers of a pool are in use: Sole, or fleet.Fleet. The methods identify a server by its server slot. Any
// goroutine may call them.
type Rerouter interface {
	// These five methods execute the requests of operators. The errors are the same as from api.Operator.
	Drain(ctx context.Context, server int) error
	Undrain(ctx context.Context, server int) error
	Adopt(ctx context.Context, empty bool) error
	ChangeList(ctx context.Context, change state.ListChange) error
	TendStrays(ctx context.Context, o topology.StrayOrder) (*move.Strays, error)
	RecordBackup(ctx context.Context, event state.BackupEvent) error
	// Backups returns Declaration.Backups of the latest plan, or nil.
	Backups() *state.BackupRecord
	// RouteHistory and RecordRoutes are as in topology.Controller. With false, a fleet returns the history in its store, if any.
	RouteHistory() (state.RouteHistory, bool)
	RecordRoutes(ctx context.Context)
	// Slot returns the server slot of a node, or -1.
	Slot(node string) int
	// HealthChanged is called when the health checks consider a server down, or up again. down is zero if it is up.
	HealthChanged(ctx context.Context, server int, down state.Condition)
	// Reached is called when a new process answers at the address of a server.
	Reached(ctx context.Context, server int, address, runID string)
	// Trouble returns the reason why the pool does not reroute now, and what to do. It is zero if the pool reroutes.
	Trouble() advice.Message
	// Obstacle returns the condition that Trouble describes if the pool does not start.
	Obstacle() state.Condition
	// Differs says how the servers in the configuration differ from those in use. It returns "" if they are the same.
	Differs() string
	// Layout returns the layout that the event loops use.
	Layout() state.Layout
	// Outlook says what the change to the layout in a configuration of this proxy waits for.
	Outlook(cfg *config.Pool) Outlook
	// Settle waits until the keys have moved to the layout in the configuration, and returns an error if they cannot. It takes a move
	// up again that has stopped. force gives up the keys of leaving servers that are out.
	Settle(ctx context.Context, force bool) error
	// TakeUp only takes such a move up again.
	TakeUp(ctx context.Context)
	// Move returns the status of the present or latest move, or nil. Steer passes an order on to it.
	Move() *move.Status
	Steer(ctx context.Context, o move.Order) error
	// View returns what several proxies have agreed on, or nil if this proxy decides alone.
	View() *api.View
	// InUse returns a channel that is closed when the pool is in use for the first time.
	InUse() <-chan struct{}
	// Run reroutes the pool until ctx ends.
	Run(ctx context.Context) error
}

// Settings are the parameters of a Rerouter.
type Settings struct {
	Name  string
	Pool  Pool
	World pace.World
	// Snapshot has the pool, with its hash settings and the numbers of its servers.
	Snapshot *router.Snapshot
	// Options has the options of each server slot. No event loop uses them yet, so the Rerouter can add to them.
	Options []*backend.Options
	// Loop runs the Rerouter's own connections.
	Loop        ioloop.Loop
	Incarnation string
	Log         *slog.Logger
	// SealChannel is for move.Job. A fleet sets it.
	SealChannel string
	// Sentinels is for topology.Moves.
	Sentinels topology.Sentinels
	// MaxMembers is topology.max_members.
	MaxMembers int
	// AcceptsOtherLists reports whether the configuration in force accepts config.OtherLists. It is only needed with MaxMembers.
	AcceptsOtherLists func() bool
	// Routing, NeedsRewrite and CheckNumbers are for topology.Settings.
	Routing      func() *state.Routing
	NeedsRewrite func(address string) bool
	CheckNumbers func(ctx context.Context, newcomers []state.Listed, empty bool) error
}

// Loops are the event loops of the process. If ctx ends, the methods return early.
type Loops interface {
	Count() int
	// OnLoops calls f on every event loop, and waits for these calls.
	OnLoops(ctx context.Context, f func(*proxyservers.Set))
	// Await calls f on every event loop, and waits until each call has led to a call of done.
	Await(ctx context.Context, f func(s *proxyservers.Set, done func()))
}

// Pool is what a Rerouter needs from its pool. The methods identify a server by its server slot.
type Pool interface {
	Loops
	// Config returns the settings of the pool in the configuration in force.
	Config() *config.Pool
	// Permit returns an error if no key may move towards a layout yet. If topology.NeedsOperator, it names the command that confirms
	// the change. It may ask the servers.
	Permit(ctx context.Context, to state.Layout) error
	// FindClients is for topology.KeepData.
	FindClients(ctx context.Context, addresses []string, to state.Layout) (clause string, accepted bool)
	// Relist gives the pool this layout. commit must make the event loops use them. It gets their Listing, or
	// nil if that stays the same, and the numbers of the new servers. left has the server slots of the servers that have left. If
	// the list is invalid, nothing changes.
	Relist(l state.Layout, commit func(l *router.Listing, joined []int)) (left []int, err error)
	// Listing returns the Listing that Relist would pass on for this layout. It changes nothing.
	Listing(l state.Layout) (*router.Listing, error)
	// Status and SetStatus return and set the state that operators see.
	Status(server int) state.Status
	SetStatus(server int, s state.Status)
	// EvictionPolicy is as in topology.Settings.
	EvictionPolicy(server int) string
	// Trust makes the health checks forget the failures of a server that the plan brings back.
	Trust(server int)
	// Distrust makes them mark a server as down that has been silent for too long.
	Distrust(server int)
	// Ask asks the server at an address for its process. It waits for about health.timeout.
	Ask(ctx context.Context, address string) topology.Process
	// SetAliases makes new connections and the health checks use other addresses in place of some in the layout. It keeps the map.
	SetAliases(ctx context.Context, own map[string]string)
	// Dissenter returns the value for topology.FleetSettings.
	Dissenter() func(clientList string) (host string, untold bool)
	// MayHaveOwnStore reports whether a second process with similar settings could have a store of its own: this one is on a quorum, is
	// a single Raft member, or has no file.
	MayHaveOwnStore() bool
	// ClientLists returns the replies to CLIENT LIST of those servers that give one. It waits for about health.timeout.
	ClientLists(ctx context.Context, addresses []string) []string
	// SharedLists is like ClientLists, but returns this member's peers.Reading of each server without I/O, or nil unless all are current.
	// asked is the time of the oldest, by World.Clock.
	SharedLists(addresses []string) (lists []string, asked time.Duration)
	// Outsiders returns the proxies that this member has found not to follow the plan.
	Outsiders() []state.Outsider
	// FindCoordinator returns the address of a coordinator that uses one of the servers, or "". It waits for about health.timeout.
	FindCoordinator(ctx context.Context, servers []state.Listed) (address string)
	// ClaimServers lets rivals judge the coordinators and sole proxies on the servers. Without any answer, the verdict is peers.MaybeRival.
	// With peers.NoRival, other members see a claim for a few seconds, or until release is called.
	ClaimServers(ctx context.Context, servers []state.Listed, rivals *peers.Rivals) (_ peers.Verdict, release func())
	// AddressToward returns the address that this machine has in the network of the servers, or "" if it has none.
	AddressToward(ctx context.Context, servers []state.Listed) string
}

// ListOf returns the servers in the configuration of a pool.
func ListOf(p *config.Pool) (list []state.Listed) {
	for _, n := range p.Nodes {
		list = append(list, state.Listed{Name: n.Name, Address: n.Endpoint(), Weight: n.Weight, Replicas: state.NewAddresses(n.Replicas...)})
	}
	return list
}
