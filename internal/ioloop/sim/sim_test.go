package sim_test

import (
	"fmt"
	"testing"

	"ringmain/internal/ioloop/looptest"
	"ringmain/internal/ioloop/sim"
	"ringmain/internal/testkit/tier"
)

func TestDriverConforms(t *testing.T) {
	for n := range tier.Seeds(3, 30) {
		seed := tier.FirstSeed(t) + uint64(n)
		t.Run(fmt.Sprintf("seed %d", seed), func(t *testing.T) {
			looptest.Run(t, &harness{w: sim.New(seed)})
		})
	}
}
