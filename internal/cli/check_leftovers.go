package cli

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"ringmain/internal/config"
	"ringmain/internal/pools/copies"
	"ringmain/internal/pools/direct"
	"ringmain/internal/quorums"
)

// checkLeftovers returns a warning for each pool with leftovers in a sample of its keys. It takes at most checkTimeout.
func checkLeftovers(ctx context.Context, cfg *config.Config) (warnings []string) {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	found := copies.SampleLeftovers(ctx, direct.Real{}, cfg, quorums.KeysIn(cfg))
	for _, pool := range slices.Sorted(maps.Keys(found)) {
		warnings = append(warnings, fmt.Sprintf("pools.%s: with this file, %s are leftovers. %s", pool, found[pool].Where, found[pool].Advice(pool)))
	}
	return warnings
}
