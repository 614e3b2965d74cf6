package app

import (
	"context"
	"fmt"
	"time"

	"ringmain/internal/boot"
	"ringmain/internal/config"
	"ringmain/internal/ioloop"
	"ringmain/internal/pools"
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
	cfg := &proxy.Config{Limits: clientLimits(a.cfg()), Local: a.answers(used, peers), Memory: used, Peers: peers, Traces: exporter.Queue(), Log: a.log}
	a.parts.Configure(cfg)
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

// buildParts makes the quorums, and finds the servers of the pools.
func (a *App) buildParts() (err error) {
	a.files.Clients = a.connectedClients
	set := boot.Settings{TakesOver: a.takeover.takesOver, Settings: pools.Settings{World: pools.Real{}, Release: Version, Config: a.cfg(),
		Passwords: a.passwords, Incarnation: a.incarnation, Background: a.background, Log: a.log, Clients: &a.peers, Sidecar: a.sidecar,
		Files: &a.files, Logins: a.currentLogins}}
	if before := a.takeover.predecessor; before != nil {
		set.IsUpgrade, set.Badge, set.Rules = true, before.Badge, before.Rules
	}
	a.parts, err = boot.Build(set)
	a.onStop(a.parts.Close)
	if err != nil {
		return err
	}
	a.pools, a.quorums = a.parts.Pools, a.parts.Quorums
	a.unmoved = a.current.Swap(a.parts.Config) != a.parts.Config
	return nil
}

func (a *App) poolLoops() (list []pools.Loop) {
	for _, w := range a.loops {
		list = append(list, pools.Loop{Loop: w.loop, Core: w.core})
	}
	return list
}
