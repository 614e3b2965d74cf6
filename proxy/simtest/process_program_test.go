package simtest

import (
	"context"
	"fmt"
	"slices"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/credentials"
	"ringmain/internal/ioloop"
	"ringmain/internal/ioloop/sim"
	"ringmain/internal/pace"
	"ringmain/internal/pools"
	"ringmain/internal/pools/pipeline"
	"ringmain/internal/store"
	"ringmain/proxy"
	"ringmain/proxy/fairness"
)

// program is a proxy with the real package pools. It makes the calls that package app makes, in the same order. Only tasks of pace
// may call boot and apply.
type program struct {
	s       *scene
	host    string
	ip      string // of its machine, or "" if that is unknown
	loops   []*sim.Loop
	control *sim.Loop     // runs everything else; it can stand still while the other loops serve clients
	skew    time.Duration // see unevenLoop

	// The next fields can be nil.

	loopTap tap // for the connections of the cores
	ownTap  tap // for those of rerouters and copiers
	store   store.Store
	// onStep is called on an event loop in place of each function that the pools post there. It must call step, now or later.
	onStep func(loop int, step func())
	// planned can change what a reload asks of the event loops, and configured the settings that they get afterwards. It returns
	// the cores that get them.
	planned    func(from *pipeline.Table, c *pipeline.Change)
	configured func(cfg *proxy.Config) []*proxy.Core

	pace  *simPace
	world *simWorld
	pools *pools.Pools
	cfg   *proxy.Config
	cores []*proxy.Core
	// stopPools makes the pools end their work, as when the proxy stops in order.
	stopPools func()
}

// begin makes a new process, without tasks.
func (p *program) begin() {
	p.pace = newSimPace(p.s, p.control)
	p.world = &simWorld{simPace: p.pace, ip: &p.ip}
	p.pools = nil
	p.cores = nil
}

// boot starts the pools and the cores. model has the settings that are not about pools. Its backends, if any, have the sizes of replies
// and spare connections for the first servers. number is different for each start. The result is that of pools.Unmoved.
func (p *program) boot(file *config.Config, model *proxy.Config, number int) (*config.Config, error) {
	ctx, stop := context.WithCancel(context.Background())
	p.stopPools = stop
	log := model.Log.With("host", p.host)
	if err := pools.CheckStart(ctx, p.world, file, log); err != nil {
		return nil, err
	}
	first, err := pools.Unmoved(ctx, p.world, file, log)
	if err != nil {
		return nil, err
	}
	all, err := pools.New(pools.Settings{
		World: p.world, Config: first, Passwords: credentials.NewPasswords(log), Log: log,
		Incarnation: fmt.Sprintf("%08d%024d", number, 0), Member: p.host, Release: "simulated",
		OnQuorum:   func(string, time.Duration) store.Store { return p.store },
		QuorumKeys: func(*config.Config) func([]byte) bool { return func([]byte) bool { return false } },
		Background: func(f func(context.Context) error) {
			p.pace.Go(func() {
				if err := f(ctx); err != nil {
					panic(err)
				}
			})
		},
	})
	if err != nil {
		return nil, err
	}
	if len(model.Backends) > 0 {
		for _, opt := range all.Table().Backends {
			opt.Spares = model.Backends[0].Spares
			opt.LargeReply = model.Backends[0].LargeReply
		}
	}
	cfg := *model
	cfg.Memory = fairness.NewMemory(1<<30, len(p.loops))
	cfg.Peers = &proxy.Peers{}
	cfg.Preconnect = nil
	cfg.Log = log
	all.Configure(&cfg)
	p.pools = all
	p.cfg = &cfg
	var loops []pools.Loop
	for i, loop := range p.loops {
		core := proxy.NewCore(withTap(loop, p.loopTap), &cfg)
		p.cores = append(p.cores, core)
		uneven := &unevenLoop{Loop: withTap(loop, p.ownTap), s: p.s, skew: p.skew}
		if p.onStep != nil {
			uneven.around = func(step func()) { p.onStep(i, step) }
		}
		loops = append(loops, pools.Loop{Loop: uneven, Core: core})
	}
	all.Start(ctx, loops)
	all.Await()
	return first, nil
}

// withTap returns a loop whose connections have a tap, which can be nil.
func withTap(loop ioloop.Loop, t tap) ioloop.Loop {
	if t == nil {
		return loop
	}
	return tapped{loop, t}
}

// apply is a reload, up to the wait for keys. using is called when nothing can fail any more.
func (p *program) apply(next *config.Config, force bool, using func()) error {
	ctx := context.Background()
	next.Accept = []string{string(config.OtherLists)} // force would also skip the search for old copies
	c, _, err := p.pools.Review(ctx, p.pools.Costs(ctx, next), force)
	if err != nil {
		return err
	}
	if err := p.pools.Prepare(ctx, c); err != nil {
		return err
	}
	if p.planned != nil {
		p.planned(p.pools.Table(), c.Plan())
	}
	using()
	p.pools.Use(c)
	p.reconfigure()
	p.pools.RemoveUnused()
	return nil
}

// reconfigure gives the event loops the settings in force, each at another time.
func (p *program) reconfigure() {
	cfg := *p.cfg
	p.pools.Configure(&cfg)
	cores := p.cores
	if p.configured != nil {
		cores = p.configured(&cfg)
	}
	p.cfg = &cfg
	done := make(chan struct{}, len(cores))
	for _, core := range cores {
		p.loops[slices.Index(p.cores, core)].After(p.s.between(0, p.skew), func() {
			core.Reconfigure(&cfg)
			done <- struct{}{}
		})
	}
	for range cores {
		p.pace.Wait(context.Background(), pace.Never, done)
	}
}

// allLoops returns the event loops and the loop control.
func (p *program) allLoops() []*sim.Loop { return append(slices.Clone(p.loops), p.control) }
