package pools

import (
	"context"
	"sync"
	"time"

	"ringmain/health"
	"ringmain/internal/config"
	"ringmain/internal/pools/discovery"
	"ringmain/proxy"
)

// askSentinels asks the sentinels of the given pools for the addresses of the primaries. The result has an element for each pool
// with sentinels, by the name of the pool. If the sentinels do not answer in time, they are asked again later.
func (all *Pools) askSentinels(pools map[string]*config.Pool) map[string]*discovery.Watcher {
	asked := map[string]*discovery.Watcher{}
	var asking sync.WaitGroup
	for name, pool := range pools {
		if !pool.BySentinel() {
			continue
		}
		timeout := time.Duration(pool.Health.Timeout)
		login := all.passwords.Of("pools."+name+".sentinel.auth", pool.Sentinel.Auth.Password)
		settings := all.sentinelSettings(name, pool)
		settings.Password, settings.NextPassword = login.Password, login.NextInFile
		sentinels := discovery.New(settings)
		login.OnChange(sentinels.Soon)
		asked[name] = sentinels
		asking.Go(func() {
			ctx, cancel := context.WithTimeout(context.Background(), 2*timeout)
			defer cancel()
			sentinels.Ask(ctx)
		})
	}
	asking.Wait()
	return asked
}

// useSentinels makes a pool use its sentinels, and the primaries that they have named. pool is the configuration of the pool.
func (s *servers) useSentinels(name string, pool *config.Pool, sentinels *discovery.Watcher) {
	s.sentinels[name] = sentinels
	scope, _ := s.snapshot.ScopeOf(name)
	first := s.snapshot.AllPlaces(scope).First
	for k := range pool.Nodes {
		s.options[int(first)+k].Address = sentinels.Primary(k).Address
	}
}

// sentinelSettings returns the settings for asking the sentinels of a pool. If the password for the sentinels comes from a
// file, the settings have the password that was in this file when Ringmain read the configuration.
func (all *Pools) sentinelSettings(name string, pool *config.Pool) discovery.Settings {
	settings := discovery.Settings{
		Sentinels: pool.Sentinel.Addresses, Username: pool.Sentinel.Auth.Username, Password: pool.Sentinel.Auth.Password.Reveal,
		ClientName: "ringmain-" + all.incarnation, Timeout: time.Duration(pool.Health.Timeout), Log: all.log.With("pool", name),
	}
	for _, n := range pool.Nodes {
		settings.Masters = append(settings.Masters, n.Master)
	}
	return settings
}

// watchSentinels makes Ringmain update the addresses of a pool's servers when the sentinels name
// other primaries.
func (h *checker) watchSentinels(w *poolCheck, sentinels *discovery.Watcher) {
	probe := w.monitor.Probe
	w.monitor.Probe = func(ctx context.Context, k int) health.Outcome {
		if w.probers[k].Load() == nil {
			return health.Outcome{Kind: health.Failed, Reason: sentinels.Unknown(k)}
		}
		return probe(ctx, k)
	}
	for _, i := range w.indices {
		opt := h.servers().options[i]
		suspect := opt.Suspect
		opt.Suspect = func(refused bool) {
			suspect(refused)
			sentinels.Soon()
		}
	}
	sentinels.Moved = func(ctx context.Context, k int, to discovery.Answer) {
		w.monitor.Replace(ctx, k, "has moved to "+to.Address, func(v health.Verdict) {
			h.moved(ctx, w.indices[k], to, v)
			w.setProber(k, h.prober(w.indices[k], to.Address))
		})
	}
	w.follow = sentinels.Run
}

// moved changes the address of a server, which is given by its index in servers.all. All event
// loops stop using the old address before any of them uses the new one.
func (h *checker) moved(ctx context.Context, server int, to discovery.Answer, v health.Verdict) {
	h.mu.Lock()
	from := h.addresses[server]
	h.addresses[server], h.statuses[server].Verdict = to.Address, v
	h.mu.Unlock()
	h.availability.reset(server)
	h.pools.onAllLoops(ctx, func(c *proxy.Core) { c.Servers.Disconnect(server, "is no longer the primary") })
	if ctx.Err() != nil { // some event loops are possibly still using the old address
		return
	}
	h.pools.onAllLoops(ctx, func(c *proxy.Core) { c.Servers.Move(server, to.Address, "") })
	opt := h.servers().options[server]
	log := h.pools.log.With("pool", opt.Pool, "node", opt.Name)
	if from == "" {
		log.Info("primary found", "address", to.Address, "epoch", to.Epoch)
		return
	}
	log.Info("primary has moved", "from", from, "to", to.Address, "epoch", to.Epoch)
}
