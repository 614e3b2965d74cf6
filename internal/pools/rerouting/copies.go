package rerouting

import (
	"crypto/rand"

	"ringmain/internal/pools/topology"
)

// CopiesOf returns the topology.Copies of a pool.
func CopiesOf(pool Pool) *topology.Copies {
	return &topology.Copies{
		Policy: func() (minCopies int, readable bool) {
			cfg := pool.Config()
			return cfg.MinCopies, cfg.Reads != "primary"
		},
		HeedsStops: func() bool { return pool.Config().HandOver },
		Secret:     rand.Text,
	}
}
