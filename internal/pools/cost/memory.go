package cost

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"ringmain/proxy/scripts"
)

const (
	// Recent is how long a use of keys counts.
	Recent = 24 * time.Hour
	// maxUses is how many pairs of keys a Memory keeps for a pool. Further ones count as a use of unknown keys.
	maxUses = 1024
)

// Use says that keys with different hash tags were used together. First and Other are both "" if they are not known.
type Use struct {
	// By is a command, transaction or script, such as "command rename".
	By           string
	First, Other string
}

// HasKeys reports whether the keys are known.
func (u Use) HasKeys() bool { return u.First != u.Other }

// Memory has the recent uses by the clients of this proxy. The zero value is ready. Any goroutine may use it.
type Memory struct {
	mu       sync.Mutex
	pools    map[string]map[scripts.Pair]latestUse
	families map[scripts.Family]latestUse
	needs    map[scripts.Need]time.Time // with the latest use
}

type latestUse struct {
	by string
	at time.Time
}

// Add adds uses, and forgets those that are no longer Recent.
func (m *Memory) Add(pairs map[scripts.Pair]scripts.MixedSource, now time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for pool, uses := range m.pools {
		maps.DeleteFunc(uses, func(_ scripts.Pair, u latestUse) bool { return now.Sub(u.at) > Recent })
		if len(uses) == 0 {
			delete(m.pools, pool)
		}
	}
	if m.pools == nil {
		m.pools = map[string]map[scripts.Pair]latestUse{}
	}
	for pair, source := range pairs {
		uses := m.pools[pair.Pool]
		if uses == nil {
			uses = map[scripts.Pair]latestUse{}
			m.pools[pair.Pool] = uses
		}
		if _, known := uses[pair]; !known && len(uses) >= maxUses {
			pair = scripts.Pair{Pool: pair.Pool}
		}
		uses[pair] = latestUse{source.Kind.String() + " " + source.Name, now}
	}
}

// Uses returns the uses in a pool, sorted.
func (m *Memory) Uses(pool string) (list []Use) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for pair, u := range m.pools[pool] {
		list = append(list, Use{u.by, pair.First, pair.Other})
	}
	slices.SortFunc(list, func(a, b Use) int {
		return cmp.Or(cmp.Compare(a.By, b.By), cmp.Compare(a.First, b.First), cmp.Compare(a.Other, b.Other))
	})
	return list
}

// HasUses reports whether Uses would return any.
func (m *Memory) HasUses(pool string) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return len(m.pools[pool]) > 0
}

// Latest returns the time of the latest use of a pair or a family in a pool, or the zero Time.
func (m *Memory) Latest(pool string) (at time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, u := range m.pools[pool] {
		if u.at.After(at) {
			at = u.at
		}
	}
	for family, u := range m.families {
		if family.Pool == pool && u.at.After(at) {
			at = u.at
		}
	}
	return at
}
