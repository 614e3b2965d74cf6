package pools

import (
	"context"

	"ringmain/internal/pools/direct"
	"ringmain/internal/serverinfo"
	"ringmain/internal/state/advice"
)

// This file has what a cache needs to know about the maxmemory-policy of its servers.

// EvictionPolicy implements rerouting.Pool, with the figures of the health checks.
func (h host) EvictionPolicy(slot int) string {
	if p := h.checks.probers[slot].Load(); p != nil {
		if usage := p.usage.Load(); usage != nil {
			return usage.Policy
		}
	}
	return ""
}

// examinePolicy returns a clause that says why a cache cannot use the server at an address, or "".
func examinePolicy(ctx context.Context, a *direct.Access, address string) (problem string) {
	info, _ := a.Words(ctx, address, "INFO", "memory") // a server that does not tell its policy passes
	if serverinfo.Info(info).Policy() != serverinfo.AllKeysRandom {
		return ""
	}
	return "has " + advice.RandomEviction
}
