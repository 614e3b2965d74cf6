package pipeline

import (
	"maps"
	"slices"
	"time"

	"ringmain/proxy/near"
)

// cached returns the names of the pools with a near cache, in alphabetical order.
func (t *Table) cached() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(t.Config.Pools)), func(name string) bool { return len(t.Config.Pools[name].NearCache.Keys) == 0 })
}

// needsOtherNear reports whether the settings of near caches differ in the next table, or a pool with a near cache is replaced.
func (t *Table) needsOtherNear(next *Table) bool {
	return !slices.EqualFunc(t.cached(), next.cached(), func(name, other string) bool {
		a, b := t.Config.Pools[name].NearCache, next.Config.Pools[other].NearCache
		return t.Pools[name] == next.Pools[other] && slices.Equal(a.Keys, b.Keys) && a.Memory == b.Memory && a.MaxTTL == b.MaxTTL
	})
}

// newNear returns an empty near cache for the pools of a table, or nil if none of them has one.
func (t *Table) newNear(w World) *near.Cache {
	var list []near.Pool
	for _, name := range t.cached() {
		p := t.Config.Pools[name]
		n := &p.NearCache
		list = append(list, near.Pool{Servers: t.Pools[name].Layout().Numbers(), Keys: n.Keys, MaxTTL: time.Duration(n.MaxTTL), Store: w.NearStore(int(n.Memory)), Untracked: p.Embedded > 0})
	}
	if list == nil {
		return nil
	}
	return near.New(w.Now(), len(t.Backends), list...)
}
