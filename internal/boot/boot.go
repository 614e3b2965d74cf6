// Package boot starts the pools and quorums of a process, with the checks that can refuse a start. It opens no listener and makes no event
// loop, so the program and its simulation share it.
package boot

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/ioloop"
	"ringmain/internal/peers"
	"ringmain/internal/pools"
	"ringmain/internal/pools/copies"
	"ringmain/internal/quorums"
	"ringmain/proxy"
)

// Settings are the parameters of Build.
type Settings struct {
	// Build fills in OnQuorum and QuorumKeys.
	pools.Settings
	// QuorumWorld is quorums.Settings.World, and Rules is quorums.Settings.Inherited.
	QuorumWorld quorums.World
	Rules       string
	// IsUpgrade is set if a predecessor has checked the configuration like a reload. TakesOver is set if that process has served.
	IsUpgrade, TakesOver bool
}

// Parts has the pools and quorums. The steps of a start are Build, Configure, Start and Await.
type Parts struct {
	Pools   *pools.Pools
	Quorums *quorums.Quorums
	// Config is the configuration to begin with, see pools.Unmoved.
	Config *config.Config

	set Settings
	// release ends the claim on the servers.
	release func()
}

// Build finds the servers, and refuses a start that would do harm. The caller must call Close, even after an error.
func Build(set Settings) (_ *Parts, err error) {
	p, ctx := &Parts{set: set, release: func() {}}, context.Background()
	p.Quorums, err = quorums.New(quorums.Settings{World: set.QuorumWorld, Inherited: set.Rules, Config: set.Config, Passwords: set.Passwords,
		ClientName: peers.Name(set.Incarnation), Log: set.Log})
	if err != nil {
		return p, err
	}
	if err := p.check(ctx); err != nil {
		return p, err
	}
	if p.Config, err = pools.Unmoved(ctx, set.World, set.Config, set.Log); err != nil {
		return p, err
	}
	set.Config, set.OnQuorum, set.QuorumKeys = p.Config, p.Quorums.OpenStore, quorums.KeysIn
	p.Pools, err = pools.New(set.Settings)
	p.Quorums.UsePools(p.Pools)
	return p, err
}

// check returns an error if the start would hide keys, or contradict the proxies on the servers. Otherwise, it claims the servers.
func (p *Parts) check(ctx context.Context) error {
	set := &p.set
	// A sidecar that has found a fleet gives better advice, because the keys are that fleet's, and must not be cleaned.
	if !set.IsUpgrade && (set.Sidecar == nil || !set.Sidecar.KnowsRecord()) {
		if err := copies.CheckStart(ctx, set.World, set.Config, quorums.KeysIn(set.Config)); err != nil {
			return cmp.Or(p.claim(ctx, ""), err) // the keys may be those of proxies that still serve
		}
	}
	if err := pools.CheckStart(ctx, set.World, set.Config, set.Log); err != nil || set.TakesOver {
		return err
	}
	return p.claim(ctx, set.Incarnation)
}

// claim is pools.Entry.Claim.
func (p *Parts) claim(ctx context.Context, incarnation string) error {
	set := &p.set
	entry := pools.Entry{World: set.World, Config: set.Config, Incarnation: incarnation, Sidecar: set.Sidecar,
		OnQuorums: func(ctx context.Context) (map[string]bool, bool) {
			return quorums.ProxiesOn(ctx, set.QuorumWorld, set.Config)
		}}
	release, err := entry.Claim(ctx)
	if err == nil {
		p.release = sync.OnceFunc(release)
	}
	return err
}

// Configure sets the fields of the event loops' first settings that are about pools and quorums.
func (p *Parts) Configure(cfg *proxy.Config) {
	cfg.QuorumKeys, cfg.Locks, cfg.Counters = p.Quorums.QuorumKeys(), p.Quorums.Locks(), p.Quorums.Counters()
	cfg.Databases = p.Config.DatabaseSet()
	p.Pools.Configure(cfg)
}

// Start gives running event loops their quorums and pools. ctx is as in pools.Pools.Start. When that has ended, and with it the work in the
// background, the caller must stop the quorums.
func (p *Parts) Start(ctx context.Context, loops []pools.Loop) {
	var plain []ioloop.Loop
	for _, l := range loops {
		plain = append(plain, l.Loop)
	}
	p.Quorums.Start(plain)
	p.Pools.Start(ctx, loops)
	p.set.Background(p.Quorums.SearchPools)
}

// claimTime is how long the claim on the servers outlasts the start. By then, the event loops show the same labels.
const claimTime = time.Second

// Await returns when the process may accept clients.
func (p *Parts) Await() {
	p.Pools.Await()
	p.Quorums.AwaitSearch()
	p.set.Background(func(ctx context.Context) error {
		p.set.World.Wait(ctx, p.set.World.Clock()+claimTime, nil)
		p.release()
		return nil
	})
}

// Close releases all that Build has opened. The event loops must have ended.
func (p *Parts) Close() (err error) {
	if p.Pools != nil {
		err = p.Pools.Close()
	}
	p.release()
	return errors.Join(err, p.Quorums.Close())
}
