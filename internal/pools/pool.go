package pools

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"

	"ringmain/internal/backend"
	"ringmain/internal/config"
	"ringmain/internal/credentials"
	"ringmain/internal/embedded"
	"ringmain/internal/fleet/patterns"
	"ringmain/internal/move"
	"ringmain/internal/pace"
	"ringmain/internal/peers"
	"ringmain/internal/pools/direct"
	"ringmain/internal/pools/pipeline"
	"ringmain/internal/pools/preflight"
	"ringmain/internal/replication/aof"
	"ringmain/internal/state"
	"ringmain/internal/topology"
	"ringmain/internal/topology/layout"
	"ringmain/internal/topology/rerouting"
)

// pool is one version of a pool, with all that runs beside it. It implements pipeline.Keeper. A reload calls newPool, findServers,
// place, open and start, in this order. The methods identify a server by its server slot.
type pool struct {
	*pipeline.Pool // from place on
	all            *Pools
	name           string
	log            *slog.Logger
	access         atomic.Pointer[direct.Access] // has the settings in force
	connName       string                        // of the connections of event loops, without their label

	sentinelLogin *credentials.Login // see openDirectory

	// sidecar is nil unless the pool is from URLs, and places keys in its own way.
	sidecar *Sidecar

	source   source
	embedded *embedded.Servers // nil if the pool has none
	checks   *checks
	timings  backend.Timings
	watching *task // the health checks and the source
	// turn has one element. The source takes it while it changes the servers, and so does a reload that replaces the pool.
	turn chan struct{}

	rerouter  rerouting.Rerouter // nil if the pool is not managed
	rerouting *task
	replicas  *replicaWatch
	files     aof.Watch
	gainedAt  atomic.Int64 // state.Routing.Checked
	// handovers is the Board of the latest handover from or to this version, or nil. arrival is set if it has got its keys by one.
	handovers atomic.Pointer[move.Board]
	arrival   *arrival

	withRecord    atomic.Pointer[[]string] // see recorded
	directClients preflight.ClientFinder
	clientNotes   clientNotes

	labelled      atomic.Pointer[labelled] // see label
	routed        atomic.Pointer[routed]   // see routesLabel
	hasDissenters atomic.Bool              // see logDissenters
	lookout       patterns.Lookout
}

// sentinelLoginPath returns the path of the configuration section with the login to a pool's sentinels.
func sentinelLoginPath(pool string) string { return "pools." + pool + ".sentinel.auth" }

// maxSpares is the maximum number of spare connections for each shared connection to a server.
const maxSpares = 3

// newPool returns a pool of a new configuration. It reads its certificates, and opens nothing.
func (all *Pools) newPool(name string, next *config.Config) (*pool, error) {
	cfg := next.Pools[name]
	a, err := direct.Read(all.world, name, cfg, all.log)
	if err != nil {
		return nil, err
	}
	p := &pool{all: all, name: name, log: all.log.With("pool", name), connName: peers.Name(all.incarnation)}
	a = a.WithLogins(all.passwords.Draft)
	a.ClientName, a.Aliases = p.connName, &direct.Aliases{}
	if cfg.IsManaged() {
		a.ClientName = peers.ReaderName // so that a rerouter does not mistake these connections for those of another proxy
	}
	if next.SeeksPlan() {
		p.sidecar = all.sidecar
	}
	if a.Primaries != nil {
		p.openDirectory(a)
	}
	p.access.Store(a)
	return p, nil
}

// Config returns the settings in force.
func (p *pool) Config() *config.Pool { return p.access.Load().Config }

// openEmbedded starts the embedded servers of the pool, or takes over those of its former version, which can be nil.
func (p *pool) openEmbedded(former *pool) (err error) {
	switch n := p.Config().Embedded; {
	case n == 0:
	case former != nil && former.Config().Embedded == n:
		p.embedded = former.embedded
	default:
		if p.embedded, err = embedded.Start(n, p.all.log); err != nil {
			return fmt.Errorf("pool %q: %w", p.name, err)
		}
	}
	return nil
}

// closeEmbedded stops the embedded servers of the pool, unless another version of it uses them. other can be nil.
func (p *pool) closeEmbedded(other *pool) {
	if p.embedded != nil && (other == nil || other.embedded != p.embedded) {
		_ = p.embedded.Close() // always nil
	}
}

// Wanted implements pipeline.Keeper.
func (p *pool) Wanted() layout.Wanted { return p.source.wanted() }

// NewOptions implements pipeline.Keeper.
func (p *pool) NewOptions(l *layout.Layout, slot int) *backend.Options {
	a := p.access.Load()
	opt := &backend.Options{
		Password: a.Login.Password, NextPassword: a.Login.Next, PasswordInFile: a.Config.Auth.Password.File() != "", ClientName: p.connName,
		LeavesRoom: true, Files: p.all.files, Spares: maxSpares, LargeReply: backend.LargeReply,
		Facts: &backend.Facts{}, Timings: &p.timings, Fence: &backend.Fence{}, Rand: rand.New(p.all.world).Float64, Log: p.all.log,
		Suspect: func(refused bool) {
			p.checks.monitor.Suspect(slot, refused)
			p.source.soon()
		},
	}
	opt.ClientName += p.label(l, slot).String()
	opt.Facts.SetIdleTimeout(backend.MinIdleTimeout)
	opt.Dial, opt.OwnAccount = p.dial, p.ownAccount
	p.source.complete(opt, l.IsReplica(slot))
	return opt
}

// place is called when the pipeline has planned the pool.
func (p *pool) place(planned *pipeline.Pool) {
	p.Pool = planned
	p.replicas = newReplicaWatch(&p.files)
	p.checks, p.turn = newChecks(p), make(chan struct{}, 1)
	p.turn <- struct{}{}
}

// open is called right before the event loops get the pool. former is its earlier version, or nil. No loop uses that any more.
func (p *pool) open(from rerouting.Handover, former *pool) {
	p.watching = p.all.newTask()
	if !p.Config().IsManaged() {
		return
	}
	if former != nil {
		from.Previous.Collect(func(slot int) state.Missed {
			return rerouting.TakeMissed(p.all.loops.ctx, host{former}, former.Layout().First+slot)
		})
	}
	p.openRerouter(from)
}

// start is called when the event loops have got the pool. It starts all that runs beside it.
func (p *pool) start() {
	for _, login := range p.access.Load().Logins() {
		p.useLogin(login)
	}
	if p.sidecar != nil {
		p.checks.tellAll(p.watching.ctx)
	}
	p.checks.connect()
	p.all.run(p.watching, p.watch)
	if r := p.rerouter; r != nil {
		p.all.run(p.rerouting, r.Run)
		p.all.starting = append(p.all.starting, p)
	}
}

// watch checks the servers and follows the source until ctx ends.
func (p *pool) watch(ctx context.Context) error {
	following := pace.Group{World: p.all.world}
	var failure error
	if p.arrival != nil {
		following.Go(func() { p.finishArrival(ctx) })
	}
	if p.watchesReplicas() {
		following.Go(func() { p.watchReplicas(ctx) })
	}
	following.Go(func() {
		if failure = p.source.run(ctx, p.relist); failure != nil {
			p.watching.cancel()
		}
	})
	err := p.checks.monitor.Run(ctx)
	p.watching.cancel()
	following.Wait()
	p.checks.disconnect()
	return errors.Join(err, failure)
}

// relist gives the pool the servers that its source wants now.
func (p *pool) relist() {
	if !p.all.world.Wait(p.watching.ctx, pace.Never, p.turn) {
		return
	}
	defer func() { p.turn <- struct{}{} }()
	if err := p.all.pipeline.Relist(p.Pool, p.source.wanted()); err != nil {
		p.log.Error("the pool keeps its servers, because it cannot use those that it has found", "cause", err)
	}
}

// Leave implements pipeline.Keeper.
func (p *pool) Leave(s *layout.Step) {
	for _, slot := range s.Left {
		p.checks.end(p.watching.ctx, slot)
	}
}

// Join implements pipeline.Keeper.
func (p *pool) Join(s *layout.Step) {
	for _, slot := range s.Joined {
		p.checks.begin(p.watching.ctx, slot)
	}
	if p.Config().UsesListedServers() {
		p.relabel(p.watching.ctx)
	}
	names := func(l *layout.Layout, slots []int) (list []string) {
		for _, slot := range slots {
			if l.Source != layout.Sentinel && l.Slots[slot].Address != "" || l.IsReplica(slot) { // Sentinel logs its primaries itself
				list = append(list, l.Slots[slot].Name)
			}
		}
		return list
	}
	if came, gone := names(s.After, s.Joined), names(s.Before, s.Left); len(came)+len(gone) > 0 && s.After.Source != layout.Sole { // its controller logs them
		p.all.guard.Resample()
		p.log.Info("servers have changed", "came", strings.Join(came, " "), "gone", strings.Join(gone, " "))
	}
}

// configure gives a pool that stays the settings of a new configuration. a is from admitAddresses.
func (p *pool) configure(a *direct.Access) {
	old, cfg := p.access.Swap(a).Config, a.Config
	sameEntries := slices.EqualFunc(old.Addresses, cfg.Addresses, config.ServerAccess.SameButForPasswords)
	if old.Health != cfg.Health || old.Timeouts != cfg.Timeouts || old.Auth.Username != cfg.Auth.Username || !sameEntries {
		p.checks.configure(p.watching.ctx)
	}
	if !sameEntries {
		p.replicas.wakeUp()
	}
}

// stop ends all that start has started. c is the change that replaces the pool, or nil if the pool is removed. The result is what the
// next version of the pool must know in order to reroute, or nil.
func (p *pool) stop(c *Change) *topology.Final {
	p.watching.stop()
	final := p.endRerouting(c)
	for path := range p.access.Load().Logins() {
		p.all.passwords.Forget(path)
	}
	p.all.passwords.Forget(sentinelLoginPath(p.name))
	return final
}
