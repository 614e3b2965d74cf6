package pools

import (
	"maps"

	"ringmain/internal/config"
	"ringmain/internal/pools/direct"
	"ringmain/internal/topology/rerouting"
)

// After a failover, the address of a node in the file is that of a replica, or of a dead server. So the checks of a reload see each
// file with the primaries in use, and with the anchor that it would get. Only the pools get the file as it is written.

// withPrimaries returns a version of the pool with the primaries in use, see config.Pool.WithPrimariesOf.
func (p *pool) withPrimaries(cfg *config.Pool) *config.Pool {
	if cfg.Spread != nil {
		cfg = rerouting.WithAnchorOf(cfg, p.served(), p.all.cfg().Topology.Shared())
	}
	if !cfg.MayReplicate() {
		return cfg
	}
	return cfg.WithPrimariesOf(p.served())
}

// file returns the settings in force, with the primaries in use.
func (p *pool) file() *config.Pool { return p.withPrimaries(p.Config()) }

// withPrimaries returns a copy of a configuration whose pools have the primaries in use.
func (s *version) withPrimaries(cfg *config.Config) *config.Config {
	aligned := *cfg
	aligned.Pools = maps.Clone(cfg.Pools)
	for name, pool := range cfg.Pools {
		if p := s.pools[name]; p != nil {
			aligned.Pools[name] = p.withPrimaries(pool)
		}
	}
	return &aligned
}

// accessWith returns a copy of a with other settings.
func accessWith(a *direct.Access, cfg *config.Pool) *direct.Access {
	with := *a
	with.Config = cfg
	return &with
}
