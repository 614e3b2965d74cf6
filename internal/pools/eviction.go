package pools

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
