package app

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"ringmain/internal/admin/progress"
	"ringmain/internal/api"
	"ringmain/internal/config"
	"ringmain/internal/ioloop"
	"ringmain/internal/pools"
	"ringmain/internal/quorums"
	"ringmain/internal/tracing"
	"ringmain/proxy/observe"
)

// prepared has everything that a new configuration needs and that can fail. Either apply uses it, or discard releases it.
type prepared struct {
	pools     *pools.Change
	costs     []api.Cost
	exporter  *tracing.Exporter
	quorums   *quorums.Change
	listeners *listenerChanges
	http      []*httpServer
	undo      []func()
}

func (p *prepared) discard() {
	for _, f := range slices.Backward(p.undo) {
		f()
	}
}

// costs returns what a new configuration would cost in pools and quorums. Any goroutine may call it.
func (a *App) costs(next *config.Config) *pools.Costs {
	costs := a.pools.Costs(a.reloading.checking, next)
	costs.Others = append(costs.Others, quorums.Costs(a.reloading.checking, a.cfg(), next)...)
	return costs
}

// prepare checks a new configuration, and opens its sockets. Nothing changes for clients yet. ctx is only for the operator.
func (a *App) prepare(ctx context.Context, next *config.Config, changes []config.Change, force bool) (_ *prepared, err error) {
	p := &prepared{}
	defer func() {
		if err != nil {
			p.discard()
		}
	}()
	// The check continues even if the operator who has requested the reload no longer waits. The check only ends early if
	// Ringmain stops.
	costs := a.costs(next)
	p.pools, p.costs, err = a.pools.Review(a.reloading.checking, costs, force)
	if refusal := a.cfg().CheckImplicitNames(next); refusal != nil && !force {
		err = errors.Join(err, refusal)
	}
	if err != nil {
		api.TellCosts(ctx, p.costs) // --force would accept these, too
		return nil, err
	}
	if p.exporter, err = a.nextExporter(next, changes); err != nil {
		return nil, err
	}
	if p.quorums, err = a.quorums.Prepare(a.reloading.checking, next, force); err != nil {
		return nil, err
	}
	p.undo = append(p.undo, p.quorums.Discard)
	if p.listeners, err = a.planListeners(next); err != nil {
		return nil, err
	}
	p.undo = append(p.undo, p.listeners.abandon)
	if p.http, err = a.planHTTP(next); err != nil {
		return nil, err
	}
	p.undo = append(p.undo, func() { a.abandonHTTP(p.http) })
	api.TellCosts(ctx, p.costs)
	if err = a.pools.Prepare(a.reloading.checking, p.pools); err == nil {
		a.pools.Tell(context.Background(), p.costs) // only now in the log, because a refused attempt can be repeated
	}
	return p, err
}

// apply makes Ringmain use another configuration. If it returns an error, nothing has changed. ctx is only for
// progress.Set and api.TellCosts.
func (a *App) apply(ctx context.Context, next *config.Config, force bool) ([]config.Change, []api.Cost, error) {
	changes := a.cfg().Changes(next)
	if err := a.canChangeTo(next); err != nil {
		return nil, nil, err
	}
	warnings, err := a.tryCredentials(next)
	if err != nil && !force {
		return nil, nil, err
	}
	p, err := a.prepare(ctx, next, changes, force)
	if err != nil {
		return nil, nil, err
	}
	// From here on, nothing can fail.
	p.costs = slices.Concat(p.costs, a.tellLosses(ctx, next), warnings)
	api.TellCosts(ctx, warnings)
	if force {
		a.certificates.Enforce()
	}
	progress.Set(ctx, "the end of the commands that clients have sent under the earlier configuration")
	a.useSettings(next)
	p.quorums.Use()
	a.pools.Use(p.pools)
	a.users = a.useAccounts(next)
	p.listeners.announce(a, next)
	a.reconfigureLoops(next, p.exporter.Queue())
	if mayCureMisfits(a.cfg(), next) {
		a.peers.Misfits.Forget()
	}
	p.quorums.Finish()
	a.pools.RemoveUnused()
	a.admission.setLimits(next) // they also depend on the number of servers
	if p.exporter != a.tracer.exporter {
		a.runExporter(p.exporter)
	}
	p.listeners.finish(a)
	a.useHTTP(next, p.http)
	for _, warning := range next.Warnings {
		if !slices.Contains(a.cfg().Warnings, warning) {
			a.log.Warn(warning.Error())
		}
	}
	a.current.Store(next)
	a.certificates.Refresh()
	if len(warnings)+len(a.earlier.list()) > 0 { // so that the status is right at once
		a.findEarlierPasswords(a.reloading.checking)
	}
	progress.Set(ctx, "the other proxies to heed the new locks and counters")
	p.pools.AwaitBinding(a.reloading.checking)
	return changes, p.costs, nil
}

// useSettings applies the settings that can be changed from this goroutine. For the others, a function must run on each
// event loop (see reconfigureLoops).
func (a *App) useSettings(next *config.Config) {
	current := a.cfg()
	if next.Log != current.Log {
		a.reloading.Log(next.Log)
	}
	// Clients can also change the following settings with CONFIG SET. A value from CONFIG SET stays in force until the
	// setting changes in the configuration file.
	if next.Timeouts.ClientIdle != current.Timeouts.ClientIdle {
		a.proxy.Local.Records.SetClientIdle(time.Duration(next.Timeouts.ClientIdle))
	}
	if next.Slowlog != current.Slowlog {
		a.proxy.Local.Records.SetSlowLog(time.Duration(next.Slowlog.Threshold), next.Slowlog.Entries)
	}
	a.proxy.Memory.SetLimit(int(next.Limits.Memory))
	a.useToken(next.Admin.Token)
	a.admin.SetRemote(next.Admin.Remote)
	for login, password := range next.ServerPasswords() {
		a.passwords.Change(login, password)
	}
}

// mayCureMisfits reports whether a reload changes the settings that decide which commands are refused.
func mayCureMisfits(before, next *config.Config) bool {
	refusesAlike := func(a, b *config.Pool) bool {
		return a.StrictKeys == b.StrictKeys && a.SplitTransactions == b.SplitTransactions && slices.Equal(a.Spread, b.Spread)
	}
	return !slices.Equal(before.Locks, next.Locks) || !slices.Equal(before.Counters, next.Counters) || before.DatabaseSet() != next.DatabaseSet() ||
		!slices.Equal(before.Accept, next.Accept) || !slices.Equal(before.MayForget, next.MayForget) || !maps.EqualFunc(before.Pools, next.Pools, refusesAlike)
}

// reconfigureLoops makes all event loops use the limits and accounts of a configuration.
func (a *App) reconfigureLoops(next *config.Config, queue *observe.TraceQueue) {
	cfg, answers := *a.proxy, *a.proxy.Local // copies, because the event loops still use the originals
	answers.Parameters = a.parameters(next)
	cfg.Limits, cfg.Local, cfg.Traces = clientLimits(next), &answers, queue
	a.pools.Configure(&cfg)
	cfg.QuorumKeys, cfg.QuorumKeysEpoch, cfg.Locks = a.quorums.QuorumKeys(), a.quorums.Epoch(), a.quorums.Locks()
	cfg.Counters = a.quorums.Counters()
	cfg.Databases = next.DatabaseSet()
	a.proxy = &cfg
	a.onAllLoops(func(w *worker) {
		w.loop.SetClientKeepAlive(time.Duration(next.Timeouts.ClientKeepalive))
		w.core.Reconfigure(&cfg)
		w.sentinel.Reconfigure()
	})
	a.awaitUnblocked()
}

// A new configuration can forbid commands while clients are still waiting for the replies to such commands. The reload waits for
// these replies, but no longer than unblockLimit. If the command is a blocking one, Ringmain makes the server end it.
const unblockLimit = 5 * time.Second

// awaitUnblocked waits until the servers have ended all commands that the new configuration forbids, but no longer than
// unblockLimit.
func (a *App) awaitUnblocked() {
	ctx, cancel := context.WithTimeout(context.Background(), unblockLimit)
	defer cancel()
	ioloop.AwaitAll(ctx, ioloop.Receive, a.loops, func(w *worker, done func()) { w.core.WhenUnblocked(done) })
}
