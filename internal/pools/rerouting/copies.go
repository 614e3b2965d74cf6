package rerouting

import (
	"crypto/rand"

	"ringmain/internal/pools/topology"
	"ringmain/proxy/settings"
)

// CopiesOf returns the topology.Copies of a pool.
func CopiesOf(pool Pool) *topology.Copies {
	var shared []topology.SharedSetting
	for _, note := range settings.Notes() {
		shared = append(shared, topology.SharedSetting(note))
	}
	return &topology.Copies{
		Policy: func() (minCopies int, readable bool) {
			cfg := pool.Config()
			return cfg.MinCopies, cfg.Reads != "primary"
		},
		HeedsStops: func() bool { return pool.Config().HandOver },
		SharedSettings: func() []topology.SharedSetting {
			if !pool.Config().AllowConfigSet {
				return nil
			}
			return shared
		},
		Secret: rand.Text,
	}
}
