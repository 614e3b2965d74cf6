package app

import (
	"context"
	"net"
	"sync"
	"time"

	"github.com/coreos/go-systemd/v22/daemon"

	"ringmain/internal/admin"
	"ringmain/internal/config"
	"ringmain/internal/credentials"
	"ringmain/internal/metric"
	"ringmain/internal/metric/hotkeys"
	"ringmain/proxy"
)

// buildAdmin starts the HTTP servers and the background tasks. When Ringmain stops, the HTTP servers and the tasks
// continue until all clients are disconnected. If an address is already in use, buildAdmin returns an error.
func (a *App) buildAdmin() error {
	a.certificates = credentials.NewCertificateWatch(a.tlsSections, a.log)
	var locks []string
	for _, l := range a.cfg().Locks {
		locks = append(locks, l.Keys)
	}
	a.admin = admin.New(admin.Options{
		Version: Version, Loops: a.adminLoops(), Families: proxy.Families(), Servers: a.pools.Servers, Usage: a.pools.Usage,
		Process: a.processStats, Operator: a.pools.Operator(), Configuration: a.configuration(), Log: a.log,
		Activity:     activity{app: a, records: a.proxy.Local.Records},
		MayHaveLogin: config.MayHaveLogin,
		Locate:       a.locate, Awaited: a.awaitedPlan(), Unserved: a.unserved, OutdatedClients: a.outdatedClients,
		Store: a.pools, Anchored: a.pools.Anchored, Certificates: a.certificateEnds, StaleCredentials: a.staleCredentials, Site: a.reloading.Site,
		OtherMembers: a.otherMembers, AwaitFirstProbes: a.pools.AwaitFirstProbes, FromFlags: len(a.cfg().URLs) > 0, FlagLocks: locks,
		CheckFiles:      a.pools.CheckFiles,
		Counters:        a,
		Misfits:         &a.peers.Misfits,
		PatternMistakes: func() (locks, counters []string) { return a.cfg().PatternMistakes() },
		LookForIgnorers: a.pools.LookForIgnorers,
		Attend:          a.pools.Attend,
		LackingLocks:    a.quorums.Lacking,
	})
	a.useToken(a.cfg().Admin.Token)
	a.admin.SetRemote(a.cfg().Admin.Remote)
	a.startTasks()
	servers, err := a.planHTTP(a.cfg())
	if err != nil {
		return err
	}
	a.useHTTP(a.cfg(), servers)
	return nil
}

// otherMembers implements admin.Options.OtherMembers for Raft. It takes each member to have the port of this one's admin.probe_address.
func (a *App) otherMembers() (addresses []string) {
	cfg := a.cfg()
	_, port, err := net.SplitHostPort(cfg.Admin.ProbeAddress)
	if err != nil {
		return nil
	}
	for _, member := range cfg.Topology.Raft.Members {
		if host, _, err := net.SplitHostPort(member); err == nil && member != cfg.Topology.Raft.Address {
			addresses = append(addresses, net.JoinHostPort(host, port))
		}
	}
	return addresses
}

// useToken sets the token of the operators, which may be empty.
func (a *App) useToken(token config.Secret) {
	if token.File() == "" {
		a.admin.SetToken(token.Reveal())
		return
	}
	a.admin.FollowToken(token.File(), credentials.NewToken(token, a.log).Current)
}

// startTasks starts all goroutines that serve neither clients nor HTTP.
func (a *App) startTasks() {
	ctx, cancel := context.WithCancel(context.Background())
	a.taskCtx = ctx
	a.onStop(func() error {
		cancel()
		a.tasks.Wait()
		return nil
	})
	a.background(a.watch)
	a.background(a.passwords.Follow)
	a.background(a.awaitReloads)
	a.background(a.freeMemoryWhenQuiet(a.proxy.Peers))
	a.runExporter(a.tracer.exporter)
	a.parts.Start(ctx, a.poolLoops())
	a.background(a.certificates.Run)
	a.background(a.watchPasswords)
	a.background(a.admin.Record)
	a.background(a.admin.WatchMachines)
}

// watch checks whether the event loops respond. If the service manager has a watchdog (sd_watchdog_enabled(3)), watch
// notifies it as long as all loops respond.
func (a *App) watch(ctx context.Context) error {
	var work sync.WaitGroup
	defer work.Wait()
	interval, err := daemon.SdWatchdogEnabled(false)
	if err != nil {
		a.log.Warn("the watchdog of the service manager is not notified", "cause", err)
	}
	if interval > 0 {
		work.Go(func() { a.feedWatchdog(ctx, interval/2) })
	}
	a.admin.Watch(ctx)
	return nil
}

// feedWatchdog notifies the service manager's watchdog at regular intervals, as long as the event loops respond.
func (a *App) feedWatchdog(ctx context.Context, every time.Duration) {
	tick := time.NewTicker(every)
	defer tick.Stop()
	for {
		if a.admin.Alive() {
			a.notify(daemon.SdNotifyWatchdog)
		}
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

// background runs f on a goroutine until the App stops. If f returns an error, the App stops.
func (a *App) background(f func(context.Context) error) {
	a.tasks.Go(func() {
		if err := f(a.taskCtx); err != nil {
			a.fail(err)
		}
	})
}

func (a *App) adminLoops() []admin.Loop {
	var list []admin.Loop
	for _, w := range a.loops {
		list = append(list, w)
	}
	return list
}

// Post implements admin.Loop and ioloop.Poster.
func (w *worker) Post(f func()) bool { return w.loop.Post(f) }

// Stats implements admin.Loop.
func (w *worker) Stats() admin.LoopStats {
	counted := w.core.Stats()
	stats := admin.LoopStats{
		Clients: counted.Clients, Near: counted.Near, Connected: counted.Connected, Commands: counted.Commands,
		Iterations: w.loop.Iterations(), Posted: w.loop.Posted(), Buffers: w.loop.Memory(),
		Servers: make([]admin.ServerStats, 0, len(counted.Servers)),
	}
	for _, s := range counted.Servers {
		stats.Servers = append(stats.Servers, admin.ServerStats{
			Server: s.Server, Down: s.Down, InFlight: s.InFlight, Queued: s.Queued, Dedicated: s.Dedicated, Waits: s.Waits,
		})
	}
	stats.Quorums = w.quorums.StatsOn(w.loop)
	return stats
}

// HotKeys implements admin.Loop.
func (w *worker) HotKeys(measures ...hotkeys.Measure) hotkeys.Counts {
	return w.core.HotKeys(measures...)
}

// processStats returns the counters that do not come from the event loops.
func (a *App) processStats() admin.ProcessStats {
	stats := admin.ProcessStats{Accepted: uint64(a.nextID.last.Load()), BufferLimit: int(a.cfg().Limits.Memory), FailedUpgrades: uint64(a.takeover.failed.Load()), Reloads: a.reloadStats()}
	stats.Traces = admin.TraceStats{Sent: a.tracer.counts.Sent.Load(), Dropped: a.tracer.counts.Dropped.Load(), Failed: a.tracer.counts.Failed.Load()}
	stats.Refused[metric.RefusedMaxClients] = uint64(a.refused.Load())
	stats.Refused[metric.RefusedTLS] = uint64(a.refusedTLS.Load())
	for _, n := range stats.Refused {
		stats.Accepted += n
	}
	cached := a.pools.NearStats()
	stats.NearBytes, stats.NearInvalidated = cached.Bytes, cached.Invalidated
	return stats
}
