package simtest

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"ringmain/health"
	"ringmain/internal/backend"
	"ringmain/internal/config"
	"ringmain/internal/ioloop"
	"ringmain/internal/ioloop/sim"
	realfleet "ringmain/internal/pools/fleet"
	"ringmain/internal/pools/layout"
	"ringmain/internal/pools/pace"
	"ringmain/internal/pools/pipeline"
	"ringmain/internal/pools/rerouting"
	"ringmain/internal/pools/topology"
	"ringmain/proxy"
	"ringmain/proxy/memory"
	"ringmain/proxy/near"
	"ringmain/proxy/servers"
	"ringmain/router"
)

// process is a proxy with the real pipeline and the real rerouter of its pool. Only the probes and the store are models. It
// implements pipeline.World, pipeline.Keeper and rerouting.Pool.
type process struct {
	r       *poolRun
	host    string
	member  bool // it uses the store
	file    *config.Config
	loops   []*sim.Loop
	cores   []*proxy.Core
	control *sim.Loop // runs everything else; it can stand still while the other loops serve clients
	pace    *simPace

	incarnation string
	pipeline    *pipeline.Pipeline
	table       *pipeline.Table
	rerouter    rerouting.Rerouter // nil until the loops have the pool
	health      *healthChecker
	statuses    map[int]topology.Status
	serves      bool // it accepts clients
	reloading   bool
	log         *slog.Logger
	versions    int    // of the pool
	stop        func() // ends the rerouter, and waits for it
}

// start starts the process, with its present file.
func (p *process) start() {
	r := p.r
	r.starts++
	p.incarnation, p.statuses, p.rerouter, p.cores = fmt.Sprintf("%08d%024d", r.starts, 0), map[int]topology.Status{}, nil, nil
	p.pace, p.pipeline, p.table = newSimPace(&r.scene, p.control), pipeline.New(loopsOf{p}), pipeline.Empty()
	cfg := *r.cfg
	cfg.Memory, cfg.Peers = memory.NewShared(1<<30, len(p.loops)), &proxy.Peers{}
	cfg.Snapshot, cfg.Backends, cfg.Preconnect, cfg.Log = router.Empty(), nil, nil, cfg.Log.With("host", p.host)
	for _, loop := range p.loops {
		p.cores = append(p.cores, proxy.NewCore(loop, &cfg))
	}
	p.log, p.versions, p.reloading = cfg.Log, 0, true
	p.pace.Go(func() {
		p.replacePool(nil)
		p.listen()
		p.catchUp()
	})
}

// replacePool gives the process a new version of its pool, like pools.Pools.Use. previous is the last state of the earlier rerouter.
func (p *process) replacePool(previous *topology.Final) {
	var first int
	if previous != nil {
		first = p.pool().Layout().First
	}
	p.versions++
	p.apply(map[string]pipeline.Keeper{"main": p}, func() {
		previous.Collect(func(slot int) topology.Missed { return rerouting.TakeMissed(context.Background(), p, first+slot) })
		p.statuses = map[int]topology.Status{}
		p.openRerouter(previous)
	})
	p.health.begin()
	ctx, cancel := context.WithCancel(context.Background())
	ended := p.pace.Go(func() { _ = p.rerouter.Run(ctx) })
	p.stop = func() {
		cancel()
		p.pace.Wait(context.Background(), pace.Never, ended)
	}
	if !p.pace.Wait(context.Background(), p.pace.Clock()+3*time.Second, p.rerouter.InUse()) {
		p.OnLoops(context.Background(), func(s *servers.Set) { s.RefuseUnserved(p.pool().Layout().Scope) })
	}
}

// reload makes the process use its file, now or when it has started.
func (p *process) reload() {
	if p.serves && !p.reloading {
		p.reloading = true
		p.pace.Go(p.catchUp)
	}
}

// catchUp reloads until the process uses its file.
func (p *process) catchUp() {
	for p.table.Config != p.file {
		sole, alone := p.rerouter.(*rerouting.Sole)
		if !alone {
			p.apply(nil, func() {})
			continue
		}
		for slot := range p.pool().Layout().Slots {
			p.health.retire(slot)
		}
		sole.Leave(context.Background(), p.file.Pools["main"], func(string) bool { return true })
		p.stop()
		p.replacePool(sole.Controller().Final())
	}
	p.reloading = false
}

// apply makes the process use its file.
func (p *process) apply(keepers map[string]pipeline.Keeper, between func()) {
	c, err := p.pipeline.Plan(p.table, p.file, keepers)
	if err != nil {
		panic(err)
	}
	p.pipeline.Apply(c, func() {
		p.table = c.Next
		between()
	})
}

func (p *process) pool() *pipeline.Pool { return p.table.Pools["main"] }

func (p *process) openRerouter(previous *topology.Final) {
	l := p.pool().Layout()
	set := rerouting.Settings{Name: "main", Pool: p, World: p.pace, Snapshot: l.Snapshot(), Options: p.pool().Options, Loop: p.loops[0], Incarnation: p.incarnation, Log: p.log}
	if p.r.tap != nil {
		set.Loop = tapped{set.Loop, p.r.tap}
	}
	switch {
	case l.Source != layout.Fleet:
		p.rerouter = rerouting.NewSole(set, rerouting.Handover{Previous: previous})
	case p.member:
		p.rerouter = realfleet.New(set, storeClient{p}, p.host)
	default:
		p.rerouter = realfleet.New(set, nil, p.host)
	}
	for _, opt := range set.Options {
		if p.r.ignoresPermits {
			opt.Permit = nil
		}
	}
	p.health = newHealthChecker(&p.r.scene, p.control, len(l.Slots), processHealth,
		func(slot int) string { return p.pool().Layout().Slots[slot].Address },
		func(slot int, down string) { p.rerouter.HealthChanged(context.Background(), slot, down) })
}

// processHealth has the settings for the health checks of a process.
var processHealth = health.Settings{Interval: 300 * time.Millisecond, Fall: 2, Rise: 2, Hold: 50 * time.Millisecond, HoldMax: 400 * time.Millisecond, Slow: time.Second}

func (p *process) listen() {
	p.serves = true
	for i, core := range p.cores {
		p.r.w.Listen(p.address(i), p.loops[i], func() ioloop.Handler {
			p.r.ids++
			return core.NewSession(p.r.ids, router.ByRoutes)
		})
	}
}

func (p *process) address(loop int) string {
	return fmt.Sprintf("%s:%d", p.host, 6380+loop%len(p.loops))
}

// allLoops returns the event loops and the loop control.
func (p *process) allLoops() []*sim.Loop { return append(slices.Clone(p.loops), p.control) }

// kill ends the process at once.
func (p *process) kill() {
	p.r.w.Logf(p.host, "is killed")
	p.pace.kill()
	p.r.stats.nearHits += nearHits(p.cores)
	p.serves, p.cores = false, nil
	for _, loop := range p.allLoops() {
		loop.Crash()
	}
}

// healthy reports whether the process uses all servers in its list.
func (p *process) healthy() bool {
	if !p.serves || p.rerouter.Trouble() != "" {
		return false
	}
	for slot, server := range p.pool().Layout().Slots {
		if server.Name != "" && !p.statuses[slot].InUse {
			return false
		}
	}
	return true
}

// loopsOf is a process as a pipeline.World.
type loopsOf struct{ *process }

func (l loopsOf) Now() time.Time { return l.pace.Now() }
func (l loopsOf) Loops() int     { return len(l.loops) }

func (l loopsOf) NearStore(int) near.Store {
	return &nearStore{s: &l.r.scene, room: 1000, entries: map[uint64]*near.Entry{}}
}

func (l loopsOf) Await(f func(*proxy.Core, func())) bool { return l.await(context.Background(), f) }

// await calls f on each event loop, soon or a little later, and waits until each call has led to a call of done.
func (p *process) await(ctx context.Context, f func(core *proxy.Core, done func())) bool {
	left, all := len(p.cores), make(chan struct{})
	for i, core := range p.cores {
		p.loops[i].After(p.r.between(0, 2*time.Millisecond), func() {
			f(core, func() {
				if left--; left == 0 {
					close(all)
				}
			})
		})
	}
	return p.pace.Wait(ctx, pace.Never, all)
}

func (p *process) Wanted() layout.Wanted { return layout.FromFile(p.file.Pools["main"]) }

func (p *process) NewOptions(_ *layout.Layout, slot int) *backend.Options {
	opt := *p.r.cfg.Backends[0]
	opt.ClientName, opt.Facts, opt.Fence = topology.NamePrefix+p.incarnation, &backend.Facts{}, &backend.Fence{}
	if p.versions > 1 {
		opt.ClientName += fmt.Sprint(".", p.versions)
	}
	opt.Suspect = func(refused bool) { p.health.suspect(slot, refused) }
	return &opt
}

func (p *process) Leave(s *layout.Step) {
	for _, slot := range s.Left {
		p.health.retire(slot)
	}
}

func (p *process) Join(s *layout.Step) {
	for _, slot := range s.Joined {
		delete(p.statuses, slot)
		p.health.replace(slot)
	}
	if len(s.Left) > 0 || len(s.Joined) > 0 {
		p.r.stats.lists++
	}
}

func (p *process) Count() int           { return len(p.loops) }
func (p *process) Config() *config.Pool { return p.table.Config.Pools["main"] }

func (p *process) OnLoops(ctx context.Context, f func(*servers.Set)) {
	p.Await(ctx, func(s *servers.Set, done func()) {
		f(s)
		done()
	})
}

func (p *process) Await(ctx context.Context, f func(*servers.Set, func())) {
	p.await(ctx, func(c *proxy.Core, done func()) { f(&c.Servers, done) })
}

func (p *process) Relist(l topology.Layout, commit func(*router.Listing, []int)) ([]int, error) {
	return p.pool().Follow(l, p.pace.Now(), commit)
}

func (p *process) Status(slot int) topology.Status { return p.statuses[slot] }

func (p *process) SetStatus(slot int, s topology.Status) {
	if s.Rerouted && !p.statuses[slot].Rerouted {
		p.r.stats.rerouted++
	}
	p.statuses[slot] = s
}

func (*process) Ask(context.Context, string) topology.Process            { return topology.Process{} }
func (*process) AddressToward(context.Context, []topology.Listed) string { return "" }
