package cli

import (
	"context"

	"ringmain/internal/config"
	"ringmain/internal/pools"
	"ringmain/internal/quorums"
)

// checkOthers returns the error with which other proxies on the servers would make a start fail.
func checkOthers(ctx context.Context, cfg *config.Config) (notes []string, _ error) {
	onQuorums := func(ctx context.Context) (map[string]bool, bool) { return quorums.ProxiesOn(ctx, nil, cfg) }
	return pools.Entry{World: pools.Real{}, Config: cfg, OnQuorums: onQuorums}.Try(ctx)
}
