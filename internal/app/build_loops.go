package app

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/ioloop"
	"ringmain/internal/pace"
	"ringmain/internal/peers"
	"ringmain/internal/pools"
	"ringmain/internal/quorums"
	"ringmain/proxy"
	"ringmain/proxy/fairness"
	"ringmain/proxy/sentinel"
	"ringmain/resp"
)

// buildLoops creates and starts the event loops.
func (a *App) buildLoops() error {
	used := fairness.NewMemory(int(a.cfg().Limits.Memory), a.cfg().Loops)
	peers := &a.peers
	exporter, err := a.newExporter(a.cfg())
	if err != nil {
		return err
	}
	a.tracer.exporter = exporter
	cfg := &proxy.Config{
		Limits:     clientLimits(a.cfg()),
		QuorumKeys: a.quorums.QuorumKeys(), Locks: a.quorums.Locks(), Counters: a.quorums.Counters(), Databases: a.cfg().DatabaseSet(),
		Local: a.answers(used, peers), Memory: used, Peers: peers, Traces: exporter.Queue(), Log: a.log,
	}
	a.pools.Configure(cfg)
	a.proxy = cfg
	loops, err := newLoops(a.cfg().Loops)
	for _, loop := range loops { // also after an error, because only Run releases a loop
		loop.SetClientKeepAlive(time.Duration(a.cfg().Timeouts.ClientKeepalive))
		core := proxy.NewCore(loop, cfg)
		a.run(&worker{loop: loop, core: core, sentinel: sentinel.NewLoop(loop, &core.Logins, cfg.Local, &a.sentinels.directory), quorums: a.quorums})
	}
	return err
}

// newLoops creates n event loops, so that GOMAXPROCS is final before the first one runs. With an error, it returns those that it has
// created.
func newLoops(n int) ([]*netLoop, error) {
	var loops []*netLoop
	for range n {
		loop, err := newLoop()
		if err != nil {
			return loops, fmt.Errorf("event loop: %w", err)
		}
		loops = append(loops, loop)
	}
	return loops, nil
}

// clientLimits returns the limits that a configuration sets for each client.
func clientLimits(cfg *config.Config) proxy.Limits {
	return proxy.Limits{
		Request: resp.Limits{
			Request:   int(cfg.Limits.Request),
			Arguments: cfg.Limits.Arguments,
			Bulk:      resp.MaxBulk, Inline: resp.MaxInline,
		},
		ClientOutput: int(cfg.Limits.ClientOutput),
		ClientStall:  time.Duration(cfg.Timeouts.ClientStall),
	}
}

// run runs an event loop until the App stops.
func (a *App) run(w *worker) {
	a.loops = append(a.loops, w)
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan struct{})
	a.work.Go(func() {
		defer close(ended)
		if err := w.loop.Run(ctx); err != nil {
			a.fail(err)
		}
	})
	a.onStop(func() error {
		closing, stop := context.WithTimeout(context.Background(), time.Second)
		ioloop.PostWithRetry(closing, w.loop, w.core.Close)
		stop()
		cancel()
		<-ended
		return nil
	})
}

// buildPools finds the servers of the pools.
func (a *App) buildPools() (err error) {
	badge := ""
	if a.takeover.predecessor != nil {
		badge = a.takeover.predecessor.Badge
	}
	if err := a.checkLeftovers(); err != nil {
		return cmp.Or(a.findContradiction(), err) // the keys may be those of proxies that still serve
	}
	if err := pools.CheckStart(context.Background(), pools.Real{}, a.cfg(), a.log); err != nil {
		return err
	}
	if err := a.claimServers(); err != nil {
		return err
	}
	cfg, err := pools.Unmoved(context.Background(), pools.Real{}, a.cfg(), a.log)
	if err != nil {
		return err
	}
	a.unmoved = a.current.Swap(cfg) != cfg
	a.files.Clients = a.connectedClients
	a.pools, err = pools.New(pools.Settings{World: pools.Real{}, Release: Version, Badge: badge, Config: a.cfg(), Passwords: a.passwords,
		Incarnation: a.incarnation, OnQuorum: a.quorums.OpenStore, QuorumKeys: quorums.KeysIn, Background: a.background, Log: a.log,
		Clients: &a.peers, Sidecar: a.sidecar, Files: &a.files, Logins: a.currentLogins})
	a.onStop(a.pools.Close)
	a.quorums.UsePools(a.pools)
	return err
}

// entry describes this start. incarnation is as in pools.Entry.
func (a *App) entry(incarnation string) pools.Entry {
	return pools.Entry{World: pools.Real{}, Config: a.cfg(), Incarnation: incarnation, Sidecar: a.sidecar,
		OnQuorums: func(ctx context.Context) (map[string]bool, bool) { return quorums.ProxiesOn(ctx, a.cfg()) }}
}

// findContradiction returns the error of claimServers, and claims nothing.
func (a *App) findContradiction() error {
	release, err := a.entry("").Claim(context.Background())
	if err == nil {
		release()
	}
	return err
}

// claimTime is how long the claim of claimServers outlasts the start. By then, the event loops show the same labels.
const claimTime = time.Second

// claimServers refuses a start that contradicts the proxies on the servers. An upgrade goes on, because its predecessor has served.
func (a *App) claimServers() error {
	if a.takeover.takesOver {
		return nil
	}
	release, err := a.entry(a.incarnation).Claim(context.Background())
	if err != nil {
		return err
	}
	ctx, stop := context.WithCancel(context.Background())
	a.onStop(func() error { stop(); return nil })
	a.work.Go(func() {
		defer release()
		if w := (pace.Real{}); w.Wait(ctx, pace.Never, a.ready) {
			w.Wait(ctx, w.Clock()+claimTime, nil)
		}
	})
	return nil
}

// buildQuorums prepares the quorums. They start after the event loops.
func (a *App) buildQuorums() (err error) {
	inherited := ""
	if a.takeover.predecessor != nil {
		inherited = a.takeover.predecessor.Rules
	}
	a.quorums, err = quorums.New(quorums.Settings{Inherited: inherited, Config: a.cfg(), Passwords: a.passwords, ClientName: peers.Name(a.incarnation), Log: a.log})
	a.onStop(a.quorums.Close)
	return err
}

func (a *App) ioloops() (list []ioloop.Loop) {
	for _, w := range a.loops {
		list = append(list, w.loop)
	}
	return list
}

func (a *App) poolLoops() (list []pools.Loop) {
	for _, w := range a.loops {
		list = append(list, pools.Loop{Loop: w.loop, Core: w.core})
	}
	return list
}
