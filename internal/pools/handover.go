package pools

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"ringmain/health"
	"ringmain/internal/backend"
	"ringmain/internal/move"
	"ringmain/internal/pace"
	"ringmain/internal/peers"
	"ringmain/internal/pools/direct"
	"ringmain/internal/pools/follow"
	"ringmain/internal/redisconn"
	"ringmain/internal/topology"
	"ringmain/internal/topology/layout"
	"ringmain/internal/topology/rerouting"
	"ringmain/proxy"
	"ringmain/proxy/servers"
)

// No layout can describe a Redis Cluster, or embedded servers that have yet to be started. So in these cases, one version of a pool *hands
// over* all its keys to the next one, as the last part of Prepare. Commands then wait until the pipeline has replaced the pool.

// handover is the move from one version of a pool to the next one.
type handover struct {
	from, to *pool
	board    *move.Board
	job      move.Job
	// held has the numbers of the servers whose commands wait, or is nil.
	held []int32
	// unsaved is set if keys were copied again after the takers had saved them.
	unsaved bool
}

const (
	// maxHandoverSeals limits how often a handover makes commands wait, and handoverPause is the time in between.
	maxHandoverSeals = 20
	handoverPause    = 250 * time.Millisecond
	// embeddedSeal is how long the seal of embedded servers may take. Commands have waited for the whole copy anyway.
	embeddedSeal = time.Minute
)

// handOver copies the keys of all pools that hand them over. After an error, commands no longer wait.
func (c *Change) handOver(ctx context.Context) error {
	var embedded, others []*handover
	for _, p := range c.replaced() {
		if !c.from.Config.HandsOver(c.Next, p.name) || c.forced && p.embedded == nil {
			continue
		}
		to := c.made[p.name]
		h := &handover{from: p, to: to, board: &move.Board{}}
		if p.embedded != nil {
			embedded = append(embedded, h)
			continue
		}
		h.board.Configured, others = func() int { return to.Config().Moves.Rate }, append(others, h)
	}
	for _, p := range inOrder(c.made) {
		if p.Config().ByCluster() && c.Next.Topology.SoleProxy && !slices.ContainsFunc(others, func(h *handover) bool { return h.to == p }) {
			if err := p.dropArrival(ctx, c.from.Config.HandsOver(c.Next, p.name)); err != nil {
				return err
			}
		}
	}
	if len(others) > 1 {
		return errors.New("only one pool at a time can move to a Redis Cluster: change the others in later reloads")
	}
	for _, h := range append(others, embedded...) { // embedded servers last, because their commands wait from the beginning
		c.handovers = append(c.handovers, h)
		if err := h.run(ctx); err != nil {
			c.resume()
			return fmt.Errorf("pool %s keeps its servers and its keys: %w", h.from.name, err)
		}
	}
	return nil
}

// awaitSearch gives a pool up to cleaningLimit to sweep and search its servers, as it does after one has restarted. Until then,
// freeze refuses a durable pool, and the sweep would close the copier's connections.
func (c *Change) awaitSearch(ctx context.Context, p *pool) {
	alone, ok := p.rerouter.(*rerouting.Sole)
	if !ok || !alone.IsServed() {
		return
	}
	ctx, cancel := c.all.world.WithTimeout(ctx, cleaningLimit)
	defer cancel()
	isBusy := func() bool {
		if found, err := alone.Controller().HasLeftovers(ctx); found || err != nil {
			return found
		}
		for slot := range p.Layout().Primaries {
			if s := p.checks.status(slot); s.State == health.Up && s.holdings.Unsearched {
				return true
			}
		}
		return false
	}
	for tick := pace.Every(c.all.world, cleaningInterval); isBusy(); {
		if !tick.Wait(ctx, nil) {
			return
		}
	}
}

// resume ends the waits that the handovers have begun.
func (c *Change) resume() {
	for _, h := range c.handovers {
		h.resume()
	}
}

// run copies the keys. If it succeeds, commands wait until resume is called.
func (h *handover) run(ctx context.Context) (err error) {
	what := "to a Redis Cluster"
	if n := h.to.Config().Embedded; n > 0 {
		what = fmt.Sprintf("to %d embedded servers", n)
	}
	h.board.Begin(what, h.from.all.world.Now())
	h.from.handovers.Store(h.board)
	h.to.handovers.Store(h.board)
	if h.job, err = handoverJob(h.from, h.to.Layout(), h.to.access.Load(), peers.CopierName(h.from.all.incarnation)); err == nil && h.job.Cluster {
		err = h.toCluster(ctx)
	} else if err == nil {
		h.hold()
		err = h.copy(ctx, nil)
	}
	h.board.Update(func(s *move.Status) {
		switch {
		case errors.Is(err, topology.ErrCancelled):
			s.Phase = move.Cancelled
		case err != nil:
			s.Phase, s.Note = move.Failed, err.Error()
		case h.job.Cluster:
			s.Phase = move.Securing
		default:
			s.Phase = move.Done
		}
		h.from.log.Info("the copy of the keys has ended", "change", what, "outcome", s.Phase, "copied", s.Copied, "forgotten", s.Forgotten, "note", s.Note)
	})
	return err
}

// handoverJob returns the job that copies the keys of a pool to the servers in another layout, which a leads to. name is for the connections.
func handoverJob(from *pool, to *layout.Layout, a *direct.Access, name string) (move.Job, error) {
	l, cfg := from.Layout(), from.Config()
	job := move.Job{Refuges: cfg.Refuges().List(), Lossless: cfg.IsManaged() && !cfg.Reroutes(), Cluster: a.Config.ByCluster(), Embedded: cfg.Embedded > 0}
	job.AcceptsLoss = a.Config.Moves.AcceptLoss
	for slot, s := range l.Slots[:l.Primaries] {
		server := move.Server{Name: s.Name, Gives: s.Weight > 0}
		if server.Gives {
			server.RunID, server.Way = from.Options[slot].Facts.Process(), wayTo(from.access.Load(), s.Address, name)
		}
		job.Servers = append(job.Servers, server)
	}
	for _, s := range to.Slots[:to.Primaries] {
		server := move.Server{Name: s.Name, Takes: s.Address != "", Joins: true}
		if server.Takes {
			server.Way = wayTo(a, s.Address, name)
		}
		job.Servers = append(job.Servers, server)
	}
	if !slices.ContainsFunc(job.Servers, func(s move.Server) bool { return s.Takes }) {
		return job, errors.New("no node of the Redis Cluster answers: check it with ringmain check --servers")
	}
	before, after := l.Snapshot(), to.Snapshot()
	job.From = func(key []byte) int { return int(before.Home(l.Scope, key).Server) - l.First }
	job.To = func(key []byte) int { return int(after.Home(to.Scope, key).Server) - to.First + l.Primaries }
	return job, nil
}

// copy runs the job until it is sealed. If fence is not nil, copy itself makes commands wait, and then calls it.
func (h *handover) copy(ctx context.Context, fence func(context.Context) error) error {
	on := h.from.all.copierHost(h.board)
	on.Hold = rerouting.BusyHolder(h.from.all.loops.ctx, host{h.from}, h.from.Layout().Scope)
	on.MaxBusyPause = func() time.Duration { return time.Duration(h.to.Config().Moves.MaxBusyPause) }
	copier, err := move.Open(ctx, on, h.job)
	if err != nil {
		return err
	}
	defer copier.Close()
	e, err := copier.Survey()
	if err = cmp.Or(err, e.Full); err != nil {
		return err
	}
	h.board.Update(func(s *move.Status) { s.Phase, s.Total, s.Shifts = move.Copying, e.Stored, e.Shifts })
	copier.Start()
	w := h.from.all.world
	tick := pace.Every(w, cleaningInterval/4)
	limit := time.Duration(h.to.Config().Moves.MaxPause)
	await := func(ready func() bool) error {
		for tick.Wait(ctx, nil) {
			if h.board.Cancelled() {
				return topology.ErrCancelled
			}
			if ready() {
				return nil
			}
		}
		return ctx.Err()
	}
	try := func() error {
		h.hold()
		if err := fence(ctx); err != nil {
			return err
		}
		err := copier.Seal(limit)
		if errors.Is(err, move.ErrSlow) {
			h.resume()
		}
		return err
	}
	sw := move.Switch{
		MaxSeals: maxHandoverSeals, Pause: handoverPause, MaxPause: func() time.Duration { return limit },
		Now: w.Now, Await: await, Try: try,
	}
	if fence == nil { // commands wait already, so there is one long seal
		sw.MaxSeals = 1
		limit = embeddedSeal
		sw.Try = func() error { return copier.Seal(embeddedSeal) }
	}
	if h.job.Cluster && h.job.Lossless {
		saving := topology.Saving{Copier: copier, Board: h.board, Disks: h.disks(ctx), Now: w.Now, Await: await}
		if err := saving.Run(); err != nil {
			return err
		}
	}
	err = copier.SwitchOver(sw)
	h.unsaved = copier.HasCopiedSinceRest()
	return err
}

// disks returns the servers that get the keys.
func (h *handover) disks(ctx context.Context) (disks []*topology.Disk) {
	a := h.to.access.Load()
	for _, s := range h.job.Servers {
		if address := s.Way.Address; s.Takes {
			call := func(args ...string) (string, error) { return a.Words(ctx, address, args...) }
			disks = append(disks, &topology.Disk{Node: address, Call: call, Log: h.from.log.With("address", address)})
		}
	}
	return disks
}

// hold makes the commands for the pool wait, and waits until none is pending.
func (h *handover) hold() {
	h.held = h.from.Layout().Numbers()
	c := &servers.Change{Held: h.held, Drained: h.held}
	grace := &servers.Grace{Servers: h.held}
	h.from.all.loops.Await(func(core *proxy.Core, done func()) { core.Servers.BeginGrace(grace, done) })
	h.from.all.loops.Await(func(core *proxy.Core, ready func()) {
		core.Servers.Prepare(c, ready)
		core.Servers.EndGrace(grace)
	})
}

// resume undoes hold.
func (h *handover) resume() {
	held := h.held
	h.held = nil
	h.from.all.loops.each(h.from.all.loops.ctx, func(core *proxy.Core) {
		for _, number := range held {
			core.Servers.Server(number).Resume()
		}
	})
}

// fence makes the givers close the connections that the event loops have lost. It fails if another proxy uses them.
func (h *handover) fence(ctx context.Context) error {
	all, errs := h.from.all, make([]error, len(h.job.Servers))
	lost := guarded{all}.PendingKills(ctx)
	direct.Each(all.world, h.job.Servers, func(i int) {
		s := h.job.Servers[i]
		if !s.Gives {
			return
		}
		errs[i] = h.from.access.Load().Do(ctx, s.Way.Address, func(client redisconn.Client) error {
			for _, k := range slices.DeleteFunc(slices.Clone(lost), func(k backend.PendingKill) bool { return k.RunID != s.RunID }) {
				if err := client.ClientKillByFilter(ctx, "ID", strconv.FormatInt(k.ID, 10)).Err(); err != nil {
					return err
				}
			}
			list, err := client.ClientList(ctx).Result()
			if slices.ContainsFunc(follow.ProxiesIn(list), func(proxy string) bool { return proxy != all.incarnation && proxy != peers.FollowerName }) {
				return fmt.Errorf("another proxy is connected to node %q, although topology.sole_proxy is true: stop that proxy", s.Name)
			}
			return err
		})
	})
	return errors.Join(errs...)
}
