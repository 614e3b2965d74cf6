package admin

import (
	"time"

	"ringmain/health"
)

// usage is a health.Usage for JSON. A figure is nil if the server does not report it.
type usage struct {
	ReportedAt  time.Time `json:"reported_at,omitzero"`
	Memory      *int64    `json:"memory_bytes,omitempty"`
	MemoryLimit *int64    `json:"memory_limit_bytes,omitempty"`
	Keys        *int64    `json:"keys,omitempty"`
	Hits        *int64    `json:"hits,omitempty"`
	Misses      *int64    `json:"misses,omitempty"`
	Evictions   *int64    `json:"evictions,omitempty"`
}

// usages returns the figures of those servers that report any.
func (o *Options) usages() map[Server]usage {
	if o.Usage == nil {
		return nil
	}
	all := map[Server]usage{}
	for s, u := range o.Usage() {
		all[s] = usage{u.At.UTC(), known(u.Memory), known(u.MemoryLimit), known(u.Keys), known(u.Hits), known(u.Misses), known(u.Evictions)}
	}
	return all
}

func known(figure int64) *int64 {
	if figure == health.Unknown {
		return nil
	}
	return &figure
}
