package pools

import (
	"cmp"
	"context"
	"crypto/tls"
	"slices"
	"time"

	"ringmain/health"
	"ringmain/internal/backend"
	"ringmain/internal/config"
	"ringmain/internal/credentials"
	"ringmain/proxy"
	"ringmain/proxy/hedge"
)

// applySettings sets the options that a reload can change.
func applySettings(opt *backend.Options, cfg *config.Config) {
	p := cfg.Pools[opt.Pool]
	opt.Connect, opt.Request, opt.Slow = time.Duration(p.Timeouts.Connect), time.Duration(p.Timeouts.Request), time.Duration(p.Timeouts.Slow)
	opt.Username = p.Auth.Username
	opt.Queue = int(cfg.Limits.NodeQueue) / cfg.Loops // each event loop gets an equal part
}

// Hedges returns the value of proxy.Config.Hedges for a configuration.
func Hedges(cfg *config.Config) map[string]hedge.Settings {
	byPool := map[string]hedge.Settings{}
	for name, p := range cfg.Pools {
		if !p.Hedge.On {
			continue
		}
		settings := hedge.Settings{Percent: p.Hedge.BudgetPercent}
		if p.Hedge.After != config.AfterP99 {
			settings.After = time.Duration(p.Hedge.After)
		}
		byPool[name] = settings
	}
	return byPool
}

// strictKeys returns the value of proxy.Config.StrictKeys for a configuration.
func strictKeys(cfg *config.Config) map[string]bool {
	strict := map[string]bool{}
	for name, p := range cfg.Pools {
		if p.StrictKeys {
			strict[name] = true
		}
	}
	return strict
}

// Reconfigure is called during a reload. It updates the fields Backends, Readers, Hedges, StrictKeys and Near of cfg, the
// configuration of the proxy.
func (all *Pools) Reconfigure(cfg *proxy.Config) {
	cfg.Backends, cfg.Readers, cfg.Hedges = all.renewOptions(), all.servers().readers, Hedges(all.cfg())
	cfg.StrictKeys, cfg.Near = strictKeys(all.cfg()), all.near.Load().cache
}

// renewOptions returns the options of all servers, with the settings of the configuration in force. If the options of a
// server have not changed since the last call, it returns the same pointer again.
func (all *Pools) renewOptions() []*backend.Options {
	all.renewed = append(all.renewed, all.servers().options[len(all.renewed):]...)
	list := slices.Clone(all.renewed)
	for i, old := range list {
		if old == noServer { // another server may have got the number
			old = all.servers().options[i]
			list[i] = old
		}
		if all.cfg().Pools[old.Pool] == nil {
			continue // the pool was removed
		}
		made := *old
		applySettings(&made, all.cfg())
		if made.Connect != old.Connect || made.Request != old.Request || made.Slow != old.Slow || made.Username != old.Username || made.Queue != old.Queue {
			list[i] = &made
		}
	}
	all.renewed = list
	return list
}

// noServer is in the lists of options for all servers that were removed.
var noServer = &backend.Options{Facts: &backend.Facts{}, Fence: &backend.Fence{}}

// dropOptions frees the options of removed servers, except for those that event loops still use.
func (all *Pools) dropOptions(s *servers, numbers []int32) {
	all.renewed = slices.Clone(all.renewed) // event loops read the former list
	for _, i := range numbers {
		s.options[i] = noServer
		if int(i) < len(all.renewed) {
			all.renewed[i] = noServer
		}
	}
}

// configure makes the health checks of a pool use the configuration in force.
func (h *checker) configure(ctx context.Context, pool string) {
	w := h.check(pool)
	w.monitor.Configure(ctx, healthSettings(h.pools.cfg().Pools[pool]))
	for k := range w.probers {
		// If the server has got another address in the meantime, it already has a new prober with the new settings.
		if old := w.probers[k].Load(); old != nil {
			if made := h.prober(w.indices[k], old.address); w.probers[k].CompareAndSwap(old, made) {
				_ = old.Close()
			} else {
				_ = made.Close()
			}
		}
	}
}

// directTarget returns the settings for a separate connection to the server at an address. They are the same as for health
// checks. If the pool does not use TLS, certificates is nil.
func (all *Pools) directTarget(pool string, cfg *config.Pool, certificates *credentials.Certificates, address string) health.Target {
	t := health.Target{Username: cfg.Auth.Username, Password: cfg.Auth.Password.Reveal,
		ClientName: all.connName(cfg), Timeout: time.Duration(cfg.Health.Timeout)}
	if all.cfg().Pools[pool] != nil { // not for a new pool, because its login is not in use yet
		t.NextPassword = all.login(pool, cfg).NextInFile
	}
	t.Network, t.Address = health.SplitAddress(cmp.Or(cfg.Through[address], address))
	if certificates != nil {
		t.TLS = func() *tls.Config { return certificates.For(address, &cfg.Secure) }
	}
	return t
}
