package rerouting

import (
	"crypto/rand"

	"ringmain/internal/replication/replio"
	"ringmain/internal/topology"
	"ringmain/proxy/settings"
)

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
