package admin

import (
	"ringmain/health"
	"ringmain/internal/api"
)

// usages returns the figures of those servers that report any.
func (o *Options) usages() map[api.Server]api.Usage {
	if o.Usage == nil {
		return nil
	}
	all := map[api.Server]api.Usage{}
	for s, u := range o.Usage() {
		all[s] = api.Usage{
			ReportedAt:  u.At.UTC(),
			Memory:      known(u.Memory),
			MemoryLimit: known(u.MemoryLimit),
			NotCounted:  u.NotCounted,
			Policy:      u.Policy,
			Keys:        known(u.Keys),
			Hits:        known(u.Hits),
			Misses:      known(u.Misses),
			Evictions:   known(u.Evictions),
			Persistence: api.Persistence{Saving: u.Saving, SaveFailed: u.SaveFailed},
		}
	}
	return all
}

func known(figure int64) *int64 {
	if figure == health.Unknown {
		return nil
	}
	return &figure
}
