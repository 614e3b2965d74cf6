package pools

import (
	"context"

	"ringmain/internal/backend"
	"ringmain/internal/credentials"
	"ringmain/internal/discovery"
	"ringmain/internal/topology/layout"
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
	settings, login := p.sentinelSettings(p.access.Load())
	settings.Replicas = cfg.Reads != "primary"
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
		s.pool.logPrimary(from.Name, from.Address, to)
	}
	return s.watcher.Run(ctx)
}

// logPrimary logs that sentinels name another primary for a node. from is "" if none was known.
func (p *pool) logPrimary(node, from string, to discovery.Answer) {
	if log := p.log.With("node", node); from == "" {
		log.Info("primary found", "address", to.Address, "epoch", to.Epoch)
	} else {
		log.Info("primary has moved", "from", from, "to", to.Address, "epoch", to.Epoch)
	}
}
