package pools

import (
	"context"
	"crypto/tls"
	"time"

	"ringmain/internal/backend"
	"ringmain/internal/credentials"
	"ringmain/internal/pools/discovery"
	"ringmain/internal/pools/layout"
)

// sentinels is the source of a pool whose primaries and replicas Redis Sentinel knows.
type sentinels struct {
	watcher *discovery.Watcher
	pool    *pool
	login   *credentials.Login
}

// askSentinels is findServers for Sentinel.
func (p *pool) askSentinels(ctx context.Context) source {
	cfg := p.Config()
	login := p.all.passwords.Draft(sentinelLoginPath(p.name), cfg.Sentinel.Auth.Password)
	settings := discovery.Settings{
		Sentinels: cfg.Sentinel.Addresses, Username: cfg.Sentinel.Auth.Username, Password: login.Password, NextPassword: login.NextInFile,
		Replicas: cfg.Reads != "primary", ClientName: p.connName, Timeout: time.Duration(cfg.Health.Timeout), Log: p.log,
	}
	if certificates := p.access.Load().Sentinels; certificates != nil {
		settings.TLS = func(address string) *tls.Config { return certificates.For(address, &cfg.Sentinel.Secure) }
	}
	for _, n := range cfg.Nodes {
		settings.Masters = append(settings.Masters, n.Master)
	}
	s := &sentinels{discovery.New(settings), p, login}
	ctx, cancel := context.WithTimeout(ctx, 2*settings.Timeout)
	defer cancel()
	s.watcher.Ask(ctx)
	return s
}

func (s *sentinels) wanted() layout.Wanted {
	w := layout.FromFile(s.pool.Config())
	for i, server := range w.Servers {
		w.Servers[i].Address = s.watcher.Primary(i).Address
		for _, address := range s.watcher.Replicas(i) {
			w.Replicas = append(w.Replicas, layout.Replica{Name: server.Name + "/" + address, Address: address, Primary: i})
		}
	}
	return w
}

func (s *sentinels) unknown(slot int) string {
	if s.pool.Layout().IsReplica(slot) {
		return "is no longer a replica"
	}
	return s.watcher.Unknown(slot)
}

func (s *sentinels) soon()  { s.watcher.Soon() }
func (s *sentinels) close() { s.watcher.Close() }

func (s *sentinels) complete(opt *backend.Options, replica bool) {
	opt.Primary, opt.NoAddress = !replica, "has no known primary: no sentinel has named one yet"
}

// run also makes the login to the sentinels the one in force.
func (s *sentinels) run(ctx context.Context, changed func()) error {
	s.login.Use()
	s.login.OnChange(s.soon)
	s.watcher.ReplicasChanged = func(context.Context) { changed() }
	s.watcher.Moved = func(ctx context.Context, slot int, to discovery.Answer) {
		from := s.pool.Layout().Slots[slot]
		if changed(); ctx.Err() != nil {
			return
		}
		if log := s.pool.log.With("node", from.Name); from.Address == "" {
			log.Info("primary found", "address", to.Address, "epoch", to.Epoch)
		} else {
			log.Info("primary has moved", "from", from.Address, "to", to.Address, "epoch", to.Epoch)
		}
	}
	return s.watcher.Run(ctx)
}
