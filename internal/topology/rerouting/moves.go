package rerouting

import (
	"context"
	"time"

	"ringmain/internal/backend"
	"ringmain/internal/config"
	"ringmain/internal/credentials"
	"ringmain/internal/move"
	"ringmain/internal/state"
	"ringmain/internal/topology"
	proxyservers "ringmain/proxy/servers"
	"ringmain/router"
)

// LayoutOf returns the layout in the configuration of a pool.
func LayoutOf(p *config.Pool) state.Layout {
	hashing := state.Hashing{Distribution: p.Distribution, Hash: p.Hash, HashTag: p.HashTag, Spread: state.NewSpread(p.Spread)}
	hashing.Databases = p.Refuges().Databases
	return state.Layout{Hashing: hashing, Servers: ListOf(p), Anchor: p.Anchor}
}

// WithAnchorOf returns the configuration of a pool with the anchor that it gets if it follows the configuration before.
func WithAnchorOf(p, before *config.Pool, inFleet bool) *config.Pool {
	if p.Spread == nil || !p.IsManaged() {
		return p
	}
	with := *p
	with.Anchor = LayoutOf(p).WithAnchorOf(LayoutOf(before)).Anchor
	if inFleet {
		with.Anchor = LayoutOf(p).WithAnchorAfterSteps(LayoutOf(before)).Anchor
	}
	return &with
}

// WithLayout returns a copy of a pool's configuration with the servers and hash settings of a layout.
func WithLayout(p *config.Pool, l state.Layout) *config.Pool {
	with := *p
	with.Distribution, with.Hash, with.HashTag, with.Nodes = l.Distribution, l.Hash, l.HashTag, nil
	with.Spread, with.Anchor = l.Spread.Prefixes(), l.AnchorName()
	with.Databases = l.Databases
	for _, s := range l.WithKeys() {
		n := config.Node{Name: s.Name, Address: s.Address, Weight: s.Weight, Replicas: s.Replicas.List()}
		n.Master, _ = config.MasterAt(s.Address)
		with.Nodes = append(with.Nodes, n)
	}
	return &with
}

// NewBoard returns the Board for the moves of a pool.
func NewBoard(pool Pool) *move.Board {
	return &move.Board{Configured: func() int { return pool.Config().Moves.Rate }}
}

// Moves returns the topology.Moves of a pool. Its copiers end with the result of ctx.
func (s *Settings) Moves(ctx func() context.Context, board *move.Board) *topology.Moves {
	return &topology.Moves{
		Board: board, Clock: s.World.Clock, Now: s.World.Now, Sentinels: s.Sentinels, KeepData: keepDataOf(s.Pool),
		Forgets:  func() bool { return s.Pool.Config().Moves.Forgets() },
		MaxPause: func() time.Duration { return time.Duration(s.Pool.Config().Moves.MaxPause) },
		Open: func(job move.Job) (*move.Copier, error) {
			for i := range job.Servers {
				CompleteWay(&job.Servers[i].Way, s.Options[0])
			}
			job.AcceptsLoss = s.Pool.Config().Moves.AcceptLoss
			job.SealChannel = s.SealChannel
			host := move.Host{World: s.World, Loop: s.Loop, Board: board}
			host.MaxBusyPause = func() time.Duration { return time.Duration(s.Pool.Config().Moves.MaxBusyPause) }
			if inFleet := s.SealChannel != ""; !inFleet {
				scope, _ := s.Snapshot.ScopeOf(s.Name)
				host.Hold = BusyHolder(ctx(), s.Pool, scope)
			}
			return move.Open(ctx(), host, job)
		},
	}
}

// BusyHolder returns the value of move.Host.Hold for a pool. Once ctx has ended, a hold lasts until its limit.
func BusyHolder(ctx context.Context, loops Loops, pool router.Scope) func(*move.Busy, time.Duration) {
	return func(busy *move.Busy, limit time.Duration) {
		loops.OnLoops(ctx, func(s *proxyservers.Set) { s.HoldBusy(pool, (*proxyservers.Busy)(busy), limit) })
	}
}

// CompleteWay makes a Way with an address and a name connect like the event loops with these options. One with a Pin keeps its login.
func CompleteWay(w *move.Way, opt *backend.Options) {
	if w.Pin != (move.Pin{}) {
		const patience = 10 * time.Second // no client waits for it, and its machine may be busy with the files
		w.Dial, w.Connect, w.Reply = credentials.PinnedDialer(w.Pin.Host, w.Pin.Certificate), patience, max(opt.Slow, 6*patience)
		return
	}
	account := opt.AccountAt(w.Address)
	w.Username, w.Password, w.NextPassword = account.Username, account.Password, account.NextPassword
	w.Dial, w.Connect, w.Reply = opt.Dial, opt.Connect, opt.Slow
}

// LoopPlan returns the plan with which event loops use servers in this way. first is the number of the first one, and ownKeys is how
// many keys Ringmain has in each refuge.
func LoopPlan(first int, uses []state.Use, refuge, ownKeys int) *proxyservers.Plan {
	p := &proxyservers.Plan{First: first, Held: -1, Keeping: proxyservers.Keeping{Managed: true}}
	if refuge == 0 {
		p.Keeping.OwnKeys = ownKeys
	}
	for _, u := range uses {
		p.Uses = append(p.Uses, loopUse(u))
		p.Keeping.Strays = p.Keeping.Strays || (u.Leftovers || u.MayHaveStrays()) && u.Down == ""
	}
	return p
}
