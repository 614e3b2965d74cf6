package rerouting

import (
	"crypto/rand"

	"ringmain/internal/config"
	"ringmain/internal/replication/replio"
	"ringmain/internal/replication/replset"
	"ringmain/internal/topology"
	"ringmain/proxy/settings"
)

// RefusalsOf returns what the nodes of a pool refuse.
func RefusalsOf(cfg *config.Pool) (r replset.Refusals) {
	if !cfg.Accepts(config.SavedRoles) {
		r.SavedRole = acceptSavedRoles
	}
	if !cfg.Accepts(config.MixedReleases) {
		r.Misreading = acceptMixedReleases
	}
	return r
}

// Each tick of a node needs these.
var acceptSavedRoles, acceptMixedReleases = config.HowToAccept(config.SavedRoles), config.HowToAccept(config.MixedReleases)

// CopiesOf returns the topology.Copies of a pool.
func CopiesOf(pool Pool) *topology.Copies {
	var shared []replio.SharedSetting
	for _, note := range settings.Notes() {
		shared = append(shared, replio.SharedSetting(note))
	}
	return &topology.Copies{
		Policy: func() (minCopies int, readable bool) {
			cfg := pool.Config()
			return cfg.MinCopies, cfg.Reads != "primary"
		},
		Refusals: func() replset.Refusals { return RefusalsOf(pool.Config()) },
		Settings: replio.Settings{
			HeedsStops: func() bool { return pool.Config().HandOver },
			TLSAt: func(address string) (may, must bool) {
				secure := pool.Config().AccessTo(address).Secure
				return secure.On, secure.Required()
			},
			Shared: func() []replio.SharedSetting {
				if !pool.Config().AllowConfigSet {
					return nil
				}
				return shared
			},
			Secret: rand.Text,
		},
	}
}
