// Package pipeline changes the pools of a process: it plans a change, which can fail, and then takes all event loops through the
// steps Prepare and Commit, which cannot. The start, reloads, DNS, Sentinel and Redis Cluster all come this way. The package does no
// I/O of its own, so that tests can run it in a simulated World.
package pipeline

import (
	"slices"
	"sync/atomic"
	"time"

	"ringmain/internal/backend"
	"ringmain/internal/state"
	"ringmain/internal/topology/layout"
	"ringmain/proxy"
	"ringmain/proxy/near"
	"ringmain/proxy/servers"
	"ringmain/router"
)

// World has the clock and the event loops.
type World interface {
	Now() time.Time
	Loops() int
	// Await calls f on every event loop, and waits until each call has led to a call of done. If the process stops, it returns
	// false early.
	Await(f func(core *proxy.Core, done func())) bool
	// NearStore returns an empty store of this size in bytes, for the near cache of a pool.
	NearStore(size int) near.Store
}

// Keeper looks after one version of a pool. It knows the pool's source, and checks the health of its servers.
type Keeper interface {
	// Wanted returns the servers with which the pool begins.
	Wanted() layout.Wanted
	// NewOptions returns options for a server slot. The pipeline sets the server's name and address, the timeouts, the user
	// name and the size of the queue.
	NewOptions(l *layout.Layout, slot int) *backend.Options
	// Leave is called before the event loops take a step, and Join afterwards.
	Leave(s *layout.Step)
	Join(s *layout.Step)
}

// Pool is one version of a pool. A reload makes another one if settings change that need new connections. Only its source may
// give it other servers, so only one goroutine does this.
type Pool struct {
	// Options has the options with which each server slot has begun. Facts and Fence stay the same.
	Options []*backend.Options
	keeper  Keeper
	layout  atomic.Pointer[layout.Layout]
}

// Layout returns the servers that the pool has now. Any goroutine may call it.
func (p *Pool) Layout() *layout.Layout { return p.layout.Load() }

// StepTo returns the step that would give a managed pool a layout.
func (p *Pool) StepTo(l state.Layout, now time.Time) (*layout.Step, error) {
	w := layout.Wanted{Decided: &l}
	for _, s := range l.Servers {
		w.Servers = append(w.Servers, layout.Server{Name: s.Name, Address: s.Address, Weight: s.Weight})
	}
	return p.Layout().Next(w, now)
}

// Follow gives a managed pool a layout. The other parameters and the results are those of rerouting.Pool.Relist.
func (p *Pool) Follow(l state.Layout, now time.Time, commit func(l *router.Listing, joined []int)) (left []int, err error) {
	s, err := p.StepTo(l, now)
	if err != nil {
		return nil, err
	}
	var joined []int
	for _, slot := range s.Joined {
		joined = append(joined, s.After.First+slot)
	}
	p.leave(s)
	commit(s.Listing(), joined)
	p.join(s)
	return s.Left, nil
}

func (p *Pool) leave(s *layout.Step) {
	p.keeper.Leave(s)
	for _, slot := range s.Left {
		p.Options[slot].Facts.Reset()
	}
}

func (p *Pool) join(s *layout.Step) {
	p.layout.Store(s.After)
	p.keeper.Join(s)
}

// Pipeline changes pools. Relist can run at any time, but only one goroutine at a time may call the other methods.
type Pipeline struct {
	world World
	free  freeNumbers
}

// New returns a pipeline whose event loops begin with the table Empty.
func New(w World) *Pipeline { return &Pipeline{world: w} }

// Relist gives a pool the servers that its source wants now. After an error, nothing has changed.
func (p *Pipeline) Relist(pool *Pool, w layout.Wanted) error {
	s, err := pool.Layout().Next(w, p.world.Now())
	if err != nil {
		return err
	}
	c := &proxy.Change{}
	addStep(c, s)
	pool.leave(s)
	p.agree(c, func() {})
	pool.join(s)
	return nil
}

// Apply makes the event loops use a change. It calls between when no loop uses the old places any more, and none uses the new ones
// yet. If the process stops first, it does not call between, and returns false.
func (p *Pipeline) Apply(c *Change, between func()) bool {
	for _, a := range c.Loops.Added {
		p.free.take(a.First, len(a.Backends))
	}
	for _, s := range c.steps {
		c.Next.Pools[s.After.Pool].leave(s)
	}
	if c.formerNear != nil {
		c.formerNear.Retire()
	}
	if !p.agree(&c.Loops, between) {
		return false
	}
	for _, s := range c.steps {
		c.Next.Pools[s.After.Pool].join(s)
	}
	return true
}

// agree takes all event loops through both steps of a change. The result is that of Apply.
func (p *Pipeline) agree(c *proxy.Change, between func()) bool {
	planned := len(c.Held) > 0 && len(c.Drained) > 0
	grace := &servers.Grace{Servers: c.Drained}
	if planned {
		p.world.Await(func(core *proxy.Core, done func()) { core.Servers.BeginGrace(grace, done) })
	}
	prepare := func(core *proxy.Core, ready func()) {
		core.Prepare(c, ready)
		core.Servers.EndGrace(grace)
	}
	if !p.world.Await(prepare) {
		return false // some loops may still use the old places
	}
	if planned {
		p.world.Await(func(core *proxy.Core, done func()) { core.Servers.Flush(c.Drained, done) })
		c.Awaited = newlyUsed(c)
	}
	between()
	p.world.Await(func(core *proxy.Core, done func()) {
		core.Commit(c)
		core.Servers.Listen(c.Awaited, done)
	})
	if len(c.Awaited) > 0 {
		p.world.Await(func(core *proxy.Core, done func()) {
			core.Servers.Proceed(c.Awaited)
			done()
		})
	}
	return true
}

// newlyUsed returns the numbers of the servers on which the event loops may have to subscribe after a change.
func newlyUsed(c *proxy.Change) []int32 {
	numbers := slices.Clone(c.Rerouted)
	for _, a := range c.Added {
		for slot := range a.Primaries {
			numbers = append(numbers, int32(a.First+slot))
		}
	}
	for _, l := range c.Lists {
		for _, number := range l.Joined {
			numbers = append(numbers, int32(number))
		}
	}
	return numbers
}

// addStep adds a step of one pool to a change.
func addStep(c *proxy.Change, s *layout.Step) {
	l := s.After
	list := &servers.List{Pool: l.Scope, Listing: s.Listing(), Left: l.Source.Left, Readers: l.Readers}
	for _, slot := range s.Left {
		if l.IsReplica(slot) {
			list.FormerReplicas = append(list.FormerReplicas, l.First+slot)
		}
	}
	for _, slot := range s.Joined {
		switch m := (servers.Member{Number: l.First + slot, Name: l.Slots[slot].Name, Address: l.Slots[slot].Address}); {
		case l.IsReplica(slot):
			list.NewReplicas = append(list.NewReplicas, m)
		case l.Source == layout.Sentinel:
			list.Moved = append(list.Moved, m)
		default:
			list.Joined = append(list.Joined, m.Number)
		}
	}
	c.Lists = append(c.Lists, list)
	for slot, server := range s.Before.Slots {
		if server.Name != "" && l.Source.Holds {
			c.Held = append(c.Held, int32(l.First+slot))
		}
		if server.Name != "" && l.Source.Drains {
			c.Drained = append(c.Drained, int32(l.First+slot))
		}
	}
}
