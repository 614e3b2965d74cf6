package pools

import (
	"context"
	"time"

	"ringmain/internal/pools/discovery"
	"ringmain/router"
)

// placementAfter returns where the configuration of the change c places keys. If the given pool uses discovery or embedded servers, the
// result has the addresses of its present servers. In other such pools, the servers have no addresses in the result.
func (all *Pools) placementAfter(ctx context.Context, c *Change, pool string) (*router.Snapshot, error) {
	pools, routes := Placement(c.next)
	for i := range pools {
		if p := &pools[i]; p.Name == pool {
			all.locate(ctx, p, c)
		}
	}
	return router.New(1, pools, routes)
}

// locate adds the addresses of the servers to a pool that uses discovery or embedded servers. If the pool is new or has changed, the health
// checks do not know its servers yet, and locate asks Sentinel, DNS or the cluster. An address that cannot be found stays empty.
func (all *Pools) locate(ctx context.Context, p *router.Pool, c *Change) {
	cfg := c.next.Pools[p.Name]
	if cfg.Embedded > 0 {
		all.locateEmbedded(p) // the servers already run, see startsEmpty
	}
	if cfg.Discovery == "static" {
		return
	}
	var found []router.Server
	switch {
	case !c.isNew(all.cfg(), p.Name):
		found = all.knownServers(p.Name)
	case cfg.BySentinel():
		sentinels := discovery.New(all.sentinelSettings(p.Name, cfg))
		defer sentinels.Close()
		ctx, cancel := context.WithTimeout(ctx, 2*time.Duration(cfg.Health.Timeout))
		defer cancel()
		sentinels.Ask(ctx)
		for k, server := range p.Servers {
			server.Address = sentinels.Primary(k).Address
			found = append(found, server)
		}
	case cfg.ByCluster():
		ctx, cancel := context.WithTimeout(ctx, startLookUpTimeout)
		defer cancel()
		if m, err := AskCluster(ctx, c.next, p.Name); err == nil {
			for _, name := range m.Primaries {
				found = append(found, router.Server{Name: name, Address: discovery.AddressOf(name), Weight: 1})
			}
		}
	default:
		found = all.lookUp(ctx, p.Name, cfg).servers()
	}
	if len(found) > 0 {
		p.Servers = found
	}
}

// knownServers returns the servers of a pool that is in use.
func (all *Pools) knownServers(pool string) (found []router.Server) {
	s, names, addresses := all.servers(), all.health.serverNames(), all.health.serverAddresses()
	for _, i := range s.indicesIn(pool) {
		if names[i] != "" && !s.isReplica(i) {
			found = append(found, router.Server{Name: names[i], Address: addresses[i], Weight: max(1, s.all[i].Weight)})
		}
	}
	return found
}
