package scripts

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"ringmain/internal/metric"
)

// MixedSource is a command, transaction or script in a pool.
type MixedSource struct {
	Pool string
	Kind metric.Mixed
	// Name is the name of a command or function, or the digest of a script. For a transaction, it is the command that has
	// added a second hash tag.
	Name string
}

// Finding is what is known about a MixedSource.
type Finding struct {
	MixedSource
	// Detail describes the first use.
	Detail string
	Count  uint64
}

// MaxSources is the number of sources of each kind that a MixedList keeps.
const MaxSources = 256

// MixedList counts uses by their source. The zero value is ready. Any goroutine may use it. Only the first use of a source
// takes a lock.
type MixedList struct {
	mu sync.Mutex // for changes of kinds
	// kinds has a map for each kind, so that generated scripts cannot crowd out commands. The maps are immutable.
	kinds [metric.MixedKinds]atomic.Pointer[map[MixedSource]*entry]
	// Pairs has the keys of the latest uses.
	Pairs Pairs
	// Families has the beginnings of their keys, and of anchored keys that are used together.
	Families Families
	// Sites has the nodes of the latest scripts that may use strays.
	Sites Sites
	// Misplaced has the latest scripts that have used keys on the wrong node.
	Misplaced MisplacedScripts
	// Needs has the latest requests that have needed all their keys on one node.
	Needs Needs
}

type entry struct {
	detail string
	count  atomic.Uint64
}

func (l *MixedList) entries(kind metric.Mixed) map[MixedSource]*entry {
	if m := l.kinds[kind].Load(); m != nil {
		return *m
	}
	return nil
}

// Count counts a use, and reports whether the caller must call Add instead, because the source is new and there is room
// for it. It does not allocate.
func (l *MixedList) Count(pool string, kind metric.Mixed, name []byte) (isNew bool) {
	entries := l.entries(kind)
	if e := entries[MixedSource{pool, kind, string(name)}]; e != nil {
		e.count.Add(1)
		return false
	}
	return len(entries) < MaxSources
}

// Add counts a use, and reports whether it has added the source to the list.
func (l *MixedList) Add(source MixedSource, detail string) (added bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	entries := l.entries(source.Kind)
	e := entries[source]
	if e == nil && len(entries) < MaxSources {
		e, added = &entry{detail: detail}, true
		next := map[MixedSource]*entry{source: e}
		maps.Copy(next, entries)
		l.kinds[source.Kind].Store(&next)
	}
	if e != nil {
		e.count.Add(1)
	}
	return added
}

// Remove forgets the sources with this kind and name, in all pools.
func (l *MixedList) Remove(kind metric.Mixed, name string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	next := maps.Clone(l.entries(kind))
	maps.DeleteFunc(next, func(s MixedSource, _ *entry) bool { return s.Name == name })
	l.kinds[kind].Store(&next)
}

// Findings returns all sources, beginning with the most frequent one.
func (l *MixedList) Findings() (all []Finding) {
	for kind := range l.kinds {
		for source, e := range l.entries(metric.Mixed(kind)) {
			all = append(all, Finding{source, e.detail, e.count.Load()})
		}
	}
	slices.SortFunc(all, func(a, b Finding) int {
		return cmp.Or(cmp.Compare(b.Count, a.Count), cmp.Compare(a.Pool, b.Pool), cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Name, b.Name))
	})
	return all
}
