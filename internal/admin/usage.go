package admin

import (
	"strings"
	"time"

	"ringmain/health"
)

// usage is a health.Usage for JSON. A figure is nil if the server does not report it.
type usage struct {
	ReportedAt  time.Time `json:"reported_at,omitzero"`
	Memory      *int64    `json:"memory_bytes,omitempty"`
	MemoryLimit *int64    `json:"memory_limit_bytes,omitempty"`
	NotCounted  int64     `json:"memory_not_counted_bytes,omitempty"`
	Policy      string    `json:"memory_policy,omitempty"`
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
		all[s] = usage{u.At.UTC(), known(u.Memory), known(u.MemoryLimit), u.NotCounted, u.Policy, known(u.Keys), known(u.Hits), known(u.Misses), known(u.Evictions)}
	}
	return all
}

// evictsAnyKey reports whether the server's policy always finds room.
func (u usage) evictsAnyKey() bool { return strings.HasPrefix(u.Policy, "allkeys-") }

// fill returns the part of the limit that the server uses, as it counts itself. ok is false if it has no limit, or evictsAnyKey.
func (u usage) fill() (part float64, ok bool) {
	if u.Memory == nil || u.MemoryLimit == nil || u.evictsAnyKey() {
		return 0, false
	}
	return float64(max(0, *u.Memory-u.NotCounted)) / float64(*u.MemoryLimit), true
}

// reaches reports whether the server uses this part of its limit, and is not known to make room by itself. With a volatile
// or unknown policy, only evictions show that it does.
func (u usage) reaches(part float64) bool {
	fill, ok := u.fill()
	return ok && fill >= part && (u.Policy == "noeviction" || u.Evictions == nil || *u.Evictions == 0)
}

func known(figure int64) *int64 {
	if figure == health.Unknown {
		return nil
	}
	return &figure
}
