package simtest

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/ioloop"
	"ringmain/internal/pools/pipeline"
	"ringmain/internal/state"
	"ringmain/internal/topology/layout"
	"ringmain/internal/topology/rerouting"
	"ringmain/router"
)

// process is a program with one managed pool, and the operator who reloads it. Only the probes and the store are models.
type process struct {
	program
	r      *poolRun
	member bool // it uses the store
	file   *config.Config
	// storeCuts is the number of faults in progress that keep it from the store.
	storeCuts int
	// front, if set, sits between a client's connection and its session.
	front func(ioloop.Handler) ioloop.Handler

	runs      bool
	serves    bool // it accepts clients
	reloading bool
	loaded    *config.Config // the file that is in force
	refusal   string         // of the latest reload, or ""

	// The method watch keeps the next fields current.
	rerouter rerouting.Rerouter // nil until the loops have the pool, and in a Redis Cluster
	layout   *layout.Layout
	statuses map[int]state.Status // by server slot
}

// start starts the process, with its present file. After an error, it is started again, as by a service manager.
func (p *process) start() {
	r := p.r
	r.starts++
	number := r.starts
	p.begin()
	p.world.nearRoom = 1000
	p.world.tap = r.directTap
	p.pace.stepped = p.watch
	p.rerouter = nil
	p.layout = nil
	p.statuses = map[int]state.Status{}
	p.runs = true
	p.reloading = true
	p.pace.Go(func() {
		file := p.file
		cfg := p.read(file)
		first, err := p.boot(cfg, r.cfg, number)
		if err != nil {
			r.w.Logf(p.host, "does not start: %v", err)
			r.chaos.After(0, func() { r.restart(p, 200*time.Millisecond) })
			return
		}
		p.loaded = file
		if first != cfg {
			p.loaded = first
		}
		p.watch()
		p.listen()
		p.catchUp()
	})
}

// read returns the configuration of this process for a file of the run.
func (p *process) read(file *config.Config) *config.Config {
	if !p.member || !file.Topology.Shared() {
		return file
	}
	own := *file
	own.Topology.Store = "quorum" // see program.store
	return &own
}

// reload makes the process use its file, now or when it has started.
func (p *process) reload() {
	if p.serves && !p.reloading {
		p.reloading = true
		p.pace.Go(p.catchUp)
	}
}

// catchUp reloads until the process uses its file. If a refusal advises ringmain clean, it runs that.
func (p *process) catchUp() {
	ctx := context.Background()
	for p.refusal = ""; p.loaded != p.file; {
		file := p.file
		err := p.apply(p.read(file), false, func() {})
		if err == nil {
			p.loaded = file
			p.refusal = ""
			p.r.stats.reloads++
			p.pools.TakeUp(ctx)
			continue
		}
		p.refusal = err.Error()
		p.r.w.Logf(p.host, "the reload is refused: %v", err)
		if strings.Contains(plain(p.refusal), "ringmain clean main --yes") {
			_, err := p.pools.Clean(ctx, p.read(file), "main", true)
			p.r.w.Logf(p.host, "the result of clean is %v", err)
		}
		p.pace.sleep(p.r.between(10*time.Millisecond, 500*time.Millisecond))
	}
	p.reloading = false
}

// watch is called after each step of the tasks. It copies the state of the pool, and counts its changes.
func (p *process) watch() {
	if p.pools == nil {
		return
	}
	if now := p.pools.Rerouter("main"); now != p.rerouter {
		p.rerouter = now
		p.layout = nil
		for _, opt := range p.pool().Options {
			if p.r.ignoresPermits {
				opt.Permit = nil
			}
		}
	}
	if l := p.pool().Layout(); l != p.layout {
		if p.layout != nil && !slices.Equal(p.layout.Slots, l.Slots) {
			p.r.stats.lists++
		}
		p.layout = l
		for slot := range p.statuses {
			if slot >= len(l.Slots) || l.Slots[slot].Name == "" {
				delete(p.statuses, slot)
			}
		}
	}
	for slot := range p.layout.Slots {
		if p.layout.Slots[slot].Name == "" {
			continue
		}
		now := p.pools.Status("main", slot)
		if now.Rerouted && !p.statuses[slot].Rerouted {
			p.r.stats.rerouted++
		}
		p.statuses[slot] = now
	}
}

func (p *process) pool() *pipeline.Pool { return p.pools.Table().Pools["main"] }

// Config returns the settings of the pool that are in force.
func (p *process) Config() *config.Pool { return p.pools.Table().Config.Pools["main"] }

func (p *process) listen() {
	p.serves = true
	for i, core := range p.cores {
		p.r.w.Listen(p.address(i), p.loops[i], func() ioloop.Handler {
			p.r.ids++
			session := core.NewSession(p.r.ids, router.ByRoutes)
			if p.front != nil {
				return p.front(session)
			}
			return session
		})
	}
}

func (p *process) address(loop int) string {
	return fmt.Sprintf("%s:%d", p.host, 6380+loop%len(p.loops))
}

// kill ends the process at once.
func (p *process) kill() {
	p.r.w.Logf(p.host, "is killed")
	p.pace.kill()
	p.r.stats.nearHits += nearHits(p.cores)
	p.runs = false
	p.serves = false
	p.cores = nil
	for _, loop := range p.allLoops() {
		loop.Crash()
	}
}

// healthy reports whether the process uses all servers in its list.
func (p *process) healthy() bool {
	if !p.serves || p.rerouter != nil && p.rerouter.Trouble().Text != "" {
		return false
	}
	for slot, server := range p.pool().Layout().Slots {
		if server.Name != "" && !p.statuses[slot].InUse {
			return false
		}
	}
	return true
}
