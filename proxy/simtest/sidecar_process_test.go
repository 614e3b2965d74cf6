package simtest

import (
	"context"
	"fmt"
	"slices"
	"time"

	"ringmain/internal/boot"
	"ringmain/internal/consensus/voting"
	"ringmain/internal/credentials"
	"ringmain/internal/ioloop"
	"ringmain/internal/pace"
	"ringmain/internal/pools"
	"ringmain/internal/quorums"
	"ringmain/internal/state"
	"ringmain/proxy"
	"ringmain/proxy/fairness"
	"ringmain/router"
)

// sidecar is a process with the real packages pools and quorums. It runs once: its replacement has another host, as a Pod has.
type sidecar struct {
	program
	r       *sidecarRun
	quorums *quorums.Quorums
	watched []ioloop.Loop // its loops, as the cores and the quorums know them

	tasks     pace.Group
	endTasks  context.CancelFunc
	listeners []func() // each closes one
	serves    bool     // it accepts clients
	gone      bool     // it has ended, or is about to
	clients   []*client
	// The ends of its latest freeze, and of its latest freeze or cut. They may be in the future.
	frozenUntil, troubledUntil time.Duration
}

// addSidecar starts a sidecar. Its applications start when it listens.
func (r *sidecarRun) addSidecar() *sidecar {
	p := &sidecar{r: r, program: program{s: &r.scene, host: fmt.Sprint("sidecar", len(r.started))}}
	for i := range 1 + r.w.Rand().IntN(4)/3 {
		p.loops = append(p.loops, r.w.NewLoop(fmt.Sprint(p.host, "/", i)))
	}
	p.control = r.w.NewLoop(p.host + "/control")
	r.started = append(r.started, p)
	r.note("%s starts", p.host)
	p.begin()
	p.world.isTimed = true
	p.pace.Go(func() {
		if err := p.start(); err != nil {
			r.fail("%s does not start: %v", p.host, err)
			return
		}
		p.listen()
		r.startApplications(p)
	})
	return p
}

// start gives package boot the simulated event loops.
func (p *sidecar) start() error {
	ctx, cancel := context.WithCancel(context.Background())
	p.tasks, p.endTasks = pace.Group{World: p.world}, cancel
	log := p.r.model.Log.With("host", p.host)
	parts, err := boot.Build(boot.Settings{QuorumWorld: p.world, Settings: pools.Settings{
		World: p.world, Config: p.r.file, Passwords: credentials.NewPasswords(log), Log: log,
		Incarnation: fmt.Sprintf("%016x%024d", p.world.Uint64(), 0), Member: p.host, Release: "simulated",
		Background: func(f func(context.Context) error) {
			p.tasks.Go(func() {
				if err := f(ctx); err != nil {
					p.r.fail("%s ends: %v", p.host, err)
				}
			})
		},
	}})
	if err != nil {
		return err
	}
	p.pools, p.quorums = parts.Pools, parts.Quorums
	p.cfg = &proxy.Config{Limits: p.r.model.Limits, Local: p.r.answers(), Memory: fairness.NewMemory(1<<30, len(p.loops)), Peers: &proxy.Peers{}, Log: log}
	parts.Configure(p.cfg)
	var loops []pools.Loop
	for _, plain := range p.loops {
		loop := &laggingLoop{Loop: tapped{plain, p.r.watchSending}}
		core := proxy.NewCore(loop, p.cfg)
		p.cores = append(p.cores, core)
		p.watched = append(p.watched, loop)
		loops = append(loops, pools.Loop{Loop: loop, Core: core})
	}
	parts.Start(ctx, loops)
	parts.Await()
	return nil
}

func (p *sidecar) listen() {
	p.serves = true
	for i, core := range p.cores {
		p.listeners = append(p.listeners, p.r.w.Listen(p.address(i), p.loops[i], func() ioloop.Handler {
			p.r.ids++
			return core.NewSession(p.r.ids, router.ByRoutes)
		}))
	}
}

func (p *sidecar) address(loop int) string { return fmt.Sprint(p.host, ":", 6380+loop) }

// leave ends the sidecar in one of the ways in which a Pod ends.
func (p *sidecar) leave() {
	switch way := p.r.w.Rand().IntN(4); {
	case way < 2 && p.serves:
		p.r.note("%s stops", p.host)
		p.endApplications()
		p.pace.Go(p.stop)
	case way == 2:
		p.vanish()
	default:
		p.r.note("%s is killed", p.host)
		p.kill()
	}
}

func (p *sidecar) vanish() {
	p.r.note("%s vanishes with its machine, and leaves its connections open", p.host)
	for _, host := range p.r.servers {
		p.r.w.Partition(p.host, host.Loop.Host(), true)
	}
	p.kill()
}

// stop makes the calls of App.drain and App.stop.
func (p *sidecar) stop() {
	for i, core := range p.cores {
		p.listeners[i]()
		drained := make(chan struct{})
		p.loops[i].Post(func() { core.Drain(func() { close(drained) }) })
		p.world.Wait(context.Background(), p.world.Clock()+time.Duration(p.r.file.Drain.Timeout), drained)
	}
	p.endTasks()
	p.tasks.Wait()
	p.quorums.Stop()
	p.r.chaos.After(0, p.kill)
}

func (p *sidecar) kill() {
	p.endApplications()
	p.pace.kill()
	for _, loop := range p.allLoops() {
		loop.Crash()
	}
}

// endApplications keeps the clients from sending more, and from connecting again. They go on holding their locks.
func (p *sidecar) endApplications() {
	p.serves, p.gone = false, true
	for _, c := range p.clients {
		c.ended = true
		c.think = func() time.Duration { return time.Hour }
	}
}

// usesCache reports whether a sidecar that serves uses all servers of the cache.
func (p *sidecar) usesCache() bool {
	for slot := range p.r.cache {
		if !p.pools.Status("main", slot).InUse {
			return false
		}
	}
	if plan := p.fleet().Plan(); plan.Change != nil || !slices.EqualFunc(plan.Servers[:len(p.r.cache)], p.r.cache, isItsProcess) {
		return false
	}
	return p.pools.Rerouter("main").Trouble().Text == ""
}

func isItsProcess(planned state.Planned, host *server) bool { return planned.RunID == host.RunID() }

// usesQuorum reports whether all servers of the quorum vote for a sidecar that serves.
func (p *sidecar) usesQuorum() bool {
	return !slices.ContainsFunc(p.voters(), func(s voting.ServerStatus) bool { return s.State != voting.StateVotes })
}

func (p *sidecar) voters() []voting.ServerStatus {
	return p.quorums.StatsOn(p.watched[0])[0].Status.Servers
}

// describe returns how a sidecar that serves sees the servers.
func (p *sidecar) describe() string {
	to := p.pools.Rerouter("main")
	if to == nil {
		return p.host + " has no fleet"
	}
	text := fmt.Sprintf("%s: %+v %q, cache", p.host, to.View(), to.Trouble().Text)
	for slot := range p.r.cache {
		text += fmt.Sprintf(" %q", p.pools.Status("main", slot).Reason)
	}
	text += ", quorum"
	for _, s := range p.voters() {
		text += fmt.Sprintf(" %q", s.Reason)
	}
	return text
}
