package simtest

import (
	"io"
	"testing"

	"ringmain/internal/testkit/tier"
)

// reloadMutants are mistakes in the steps of a reload, which the checks must find.
var reloadMutants = map[string]reloadMutant{
	"a list of servers is used without the first step": {skipsHold: true},
	"one event loop is not reconfigured":               {forgetsLoop: true},
	"old copies of keys are not deleted":               {keepsCopies: true},
	"a new version of a pool is used too early":        {replacesEarly: true},
	"new routes are used too early":                    {reroutesEarly: true},
	"writes are reported to a former near cache":       {forgetsNear: true},
	"old copies in another database are not found":     {ignoresDatabases: true},
}

func TestMistakesInAReloadAreCaught(t *testing.T) {
	tier.Long(t)
	const seeds = 300
	for name, m := range reloadMutants {
		t.Run(name, func(t *testing.T) {
			seed, err := firstFailure(seeds, func(seed uint64, trace io.Writer) error {
				_, err := reloadUnderFaults(seed, trace, m)
				return err
			})
			if err == nil {
				t.Fatalf("not caught with %d seeds", seeds)
			}
			t.Logf("seed %d: %v", seed, err)
		})
	}
}
