package pools

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"ringmain/internal/api"
	"ringmain/internal/config"
	"ringmain/internal/move"
	"ringmain/internal/pace"
	"ringmain/internal/peers"
	"ringmain/internal/pools/direct"
	"ringmain/internal/state"
	"ringmain/internal/topology"
	"ringmain/internal/topology/layout"
	"ringmain/internal/topology/rerouting"
)

// A managed pool serves its recorded layout, and its rerouter moves the keys to that of the configuration. So a reload only checks
// that this can succeed, and then waits.

// served returns the settings of the pool, with the servers and the hash settings that are in use.
func (p *pool) served() *config.Pool {
	if p.rerouter == nil {
		return p.Config()
	}
	return rerouting.WithLayout(p.Config(), p.rerouter.Layout())
}

// Served returns the configuration in force, with the anchors in use. If a move of a sole proxy has not switched, its pool has the servers that are in use.
func (all *Pools) Served() *config.Config {
	s := all.current.Load()
	served := *s.Config
	served.Pools = maps.Clone(served.Pools)
	for name, cfg := range served.Pools {
		sole, ok := s.pools[name].rerouter.(*rerouting.Sole)
		if ok && !sole.Layout().Reaches(rerouting.LayoutOf(s.pools[name].withPrimaries(cfg))) {
			served.Pools[name] = s.pools[name].served()
		} else if cfg.Spread != nil {
			served.Pools[name] = rerouting.WithAnchorOf(cfg, s.pools[name].served(), false)
		}
	}
	return &served
}

// Settle waits until the keys of all pools have moved to the servers in the configuration, and takes up moves that have stopped. force
// is as in rerouting.Rerouter.Settle. It can run during a later reload, which then takes the moves over.
func (all *Pools) Settle(ctx context.Context, force bool) error {
	var errs []error
	for _, name := range slices.Sorted(maps.Keys(all.current.Load().pools)) {
		var err error
		for p := all.pool(name); p != nil; p = all.pool(name) {
			if err = p.settle(ctx, force); !errors.Is(err, state.ErrStopping) || !all.awaitSuccessor(ctx, p) {
				break
			}
		}
		if err != nil && ctx.Err() == nil {
			err = fmt.Errorf("pool %s keeps its earlier servers, although the new configuration is in force: %w", name, err)
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// TakeUp takes up the moves that have stopped, like Settle, but does not wait for them.
func (all *Pools) TakeUp(ctx context.Context) {
	for _, p := range inOrder(all.current.Load().pools) {
		if p.rerouter != nil {
			p.rerouter.TakeUp(ctx)
		}
	}
}

func (p *pool) settle(ctx context.Context, force bool) error {
	if p.rerouter != nil {
		return p.settleUnlessAwaited(ctx, force)
	}
	if p.arrival != nil && !p.all.world.Wait(ctx, pace.Never, p.arrival.swept) {
		return ctx.Err()
	}
	return nil
}

// awaitSuccessor reports whether a reload has replaced a pool that has stopped, and waits until the new version is in use.
func (all *Pools) awaitSuccessor(ctx context.Context, p *pool) bool {
	ctx, cancel := all.world.WithTimeout(ctx, time.Duration(p.Config().Timeouts.Slow)+startTimeout)
	defer cancel()
	for tick := pace.Every(all.world, cleaningInterval); all.loops.ctx.Err() == nil && tick.Wait(ctx, nil); {
		if next := all.pool(p.name); next != p {
			return next == nil || next.rerouter == nil || all.world.Wait(ctx, pace.Never, next.rerouter.InUse())
		}
	}
	return false
}

// move returns the status of the pool's present or latest move, or nil.
func (p *pool) move() *move.Status {
	var own *move.Status
	if p.rerouter != nil {
		own = p.rerouter.Move()
	}
	if b := p.handovers.Load(); b != nil && !own.Active() {
		if s := b.Status(); own == nil || s.Since.After(own.Since) {
			return s
		}
	}
	return own
}

// SteerMove implements api.Operator.
func (o *operator) SteerMove(ctx context.Context, pool string, order move.Order) error {
	p := o.pools.pool(pool)
	if p == nil {
		return api.NoPool(pool, o.pools.cfg().Pools)
	}
	s := p.move()
	switch {
	case !s.Active():
		return api.Refused("no keys of pool %q are moving", pool)
	case order.Cancel && s.Switched():
		return api.Refused("it is too late to cancel: pool %q only has leftovers to delete. To go back, change the nodes again", pool)
	}
	if order.Cancel && !s.IsAboutStrays() {
		p.endConsent(ctx)
	}
	// The order is repeated, because the coordinator of a fleet can change.
	for tick := pace.Every(o.pools.world, 250*time.Millisecond); s.Active(); s = p.move() {
		if b := p.handovers.Load(); b != nil {
			b.Steer(order)
		}
		if p.rerouter != nil && !(order.Cancel && s.Switched()) {
			if err := p.rerouter.Steer(ctx, order); err != nil {
				return err
			}
		}
		if now := p.move(); !order.Cancel && now != nil && now.Rate == *order.Rate { // a new coordinator has no move at first
			return nil
		}
		if !tick.Wait(ctx, nil) {
			return ctx.Err()
		}
	}
	if order.Cancel && s != nil && s.Phase == move.Done && !s.IsAboutStrays() {
		return api.Refused("it was too late to cancel: the keys of pool %q have moved. To go back, change the nodes again", pool)
	}
	return nil
}

// wayTo returns how a copier connects to a server of a pool.
func wayTo(a *direct.Access, address, name string) move.Way {
	t, account := a.Config.Timeouts, a.At(address).Account()
	return move.Way{Address: address, Name: name, Dial: dialer(a), Username: account.Username, Password: account.Password, NextPassword: account.NextPassword,
		Connect: time.Duration(t.Connect), Reply: time.Duration(t.Slow)}
}

// Forecast says what it would take to move the keys of a pool to a new configuration.
type Forecast struct {
	move.Estimate
	Takes time.Duration
	// Err is set if the servers could not tell, or if Ringmain's account lacks a command.
	Err error
	// Refusal is set if a reload would be refused because of a server that joins or is down.
	Refusal error
}

// surveyTimeout limits the time for a Forecast. The servers are asked one after the other, so a reload, which is refused without an
// answer, adds surveyPerServer for each.
const surveyTimeout, surveyPerServer = 10 * time.Second, 2 * time.Second

// Forecasts returns a Forecast for each pool that would be managed or hand its keys over with the configuration next, by name. It
// changes nothing. Any goroutine may call it.
func (all *Pools) Forecasts(ctx context.Context, next *config.Config) map[string]Forecast {
	found := map[string]Forecast{}
	c, err := all.newChange(next)
	if err != nil {
		return found
	}
	c.findMoved(ctx)
	for name, p := range c.from.pools {
		if !c.isMovable(name) && (!c.from.Config.HandsOver(next, name) || p.embedded != nil) {
			continue
		}
		f := c.forecast(ctx, p, surveyTimeout)
		if cfg := c.Next.Pools[name]; c.isMovable(name) && !next.Topology.Shared() && !config.SamePlacement(p.served(), cfg) {
			if f.Refusal = c.checkNewServers(ctx, name); f.Refusal == nil && !cfg.Reroutes() {
				f.Refusal = c.checkAllUp(p)
			}
		}
		if err := c.checkKeepDataIn(p); err != nil {
			f.Refusal = err
		}
		found[name] = f
	}
	return found
}

// isMovable reports whether a pool is managed after the change, and its keys are where a layout can describe them.
func (c *Change) isMovable(pool string) bool {
	before, next := c.from.Config.Pools[pool], c.Next.Pools[pool]
	if before == nil || next == nil || !next.IsManaged() {
		return false
	}
	isListed := before.UsesListedServers() || before.BySentinel() && next.BySentinel()
	return before.IsManaged() || isListed && before.Shares == nil && before.Database == 0
}

// forecast asks the servers about the move of a pool.
func (c *Change) forecast(ctx context.Context, p *pool, timeout time.Duration) (f Forecast) {
	ctx, cancel := c.all.world.WithTimeout(ctx, timeout)
	defer cancel()
	next := c.Next.Pools[p.name]
	job, err := c.surveyJob(ctx, p)
	if err != nil {
		return Forecast{Err: err}
	}
	copier, err := move.Open(ctx, c.all.copierHost(&move.Board{}), job)
	if f.Err = err; err == nil {
		defer copier.Close()
		f.Estimate, f.Err = copier.Survey()
		f.Takes = f.Duration(next.Moves.Rate)
	}
	return f
}

// surveyJob returns a job with the servers that a move of a pool would have. All servers in use count as givers.
func (c *Change) surveyJob(ctx context.Context, p *pool) (move.Job, error) {
	a := c.Access[p.name]
	if a.Config.ByCluster() {
		source := c.made[p.name].findServers(ctx)
		defer source.close()
		placed, _, err := layout.New(c.from.Snapshot, c.Next, p.name, len(c.from.Backends), source.wanted(), c.all.world.Now())
		if err != nil {
			return move.Job{}, err
		}
		return handoverJob(p, placed, a, a.ClientName)
	}
	from, wanted := rerouting.LayoutOf(p.Config()), a.Config
	if p.rerouter != nil {
		from = p.rerouter.Layout()
	}
	to := rerouting.LayoutOf(wanted)
	if c.Next.Topology.Shared() {
		to.Servers = rerouting.ListOf(&config.Pool{Nodes: InFleetOrder(p.served(), wanted)})
	}
	to, err := to.InSlotsOf(from.Servers, len(from.Servers)+len(to.Servers))
	if err != nil {
		return move.Job{}, err
	}
	job, err := topology.JobBetween(from, to, state.Layout.Owner, false)
	job.Refuges = p.served().Refuges().List()
	for i := range job.Servers {
		s := &job.Servers[i]
		s.Way = wayTo(a, s.Way.Address, peers.ReaderName)
		_, _ = a.Locate(ctx, s.Way.Address) // the survey reports a server that cannot be found
		s.Unchecked = s.Joins
		if s.Gives = s.Name != "" && !s.Joins; s.Gives && p.stateOf(from.Servers[i].Name) != "up" {
			s.Gives, s.Takes = false, false
		}
	}
	return job, err
}

func (all *Pools) copierHost(board *move.Board) move.Host {
	return move.Host{World: all.world, Loop: all.loops.list[0].Loop, Board: board}
}
