// Package mixed records the commands, transactions and scripts that use keys with different hash tags together. They
// work only while these keys share a server, and fail in a pool with strict_keys.
package mixed

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"ringmain/internal/metric"
)

// Source is a command, transaction or script in a pool.
type Source struct {
	Pool string
	Kind metric.Mixed
	// Name is the name of a command or function, or the digest of a script. For a transaction, it is the command that has
	// added a second hash tag.
	Name string
}

// Finding is what is known about a Source.
type Finding struct {
	Source
	// Detail describes the first use.
	Detail string
	Count  uint64
}

// MaxSources is the number of sources of each kind that a List keeps.
const MaxSources = 256

// List counts uses by their source. The zero value is ready. Any goroutine may use it. Only the first use of a source
// takes a lock.
type List struct {
	mu sync.Mutex // for changes of kinds
	// kinds has a map for each kind, so that generated scripts cannot crowd out commands. The maps are immutable.
	kinds [metric.MixedKinds]atomic.Pointer[map[Source]*entry]
}

type entry struct {
	detail string
	count  atomic.Uint64
}

func (l *List) entries(kind metric.Mixed) map[Source]*entry {
	if m := l.kinds[kind].Load(); m != nil {
		return *m
	}
	return nil
}

// Count counts a use, and reports whether the caller must call Add instead, because the source is new and there is room
// for it. It does not allocate.
func (l *List) Count(pool string, kind metric.Mixed, name []byte) (isNew bool) {
	entries := l.entries(kind)
	if e := entries[Source{pool, kind, string(name)}]; e != nil {
		e.count.Add(1)
		return false
	}
	return len(entries) < MaxSources
}

// Add counts a use, and reports whether it has added the source to the list.
func (l *List) Add(source Source, detail string) (added bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	entries := l.entries(source.Kind)
	e := entries[source]
	if e == nil && len(entries) < MaxSources {
		e, added = &entry{detail: detail}, true
		next := map[Source]*entry{source: e}
		maps.Copy(next, entries)
		l.kinds[source.Kind].Store(&next)
	}
	if e != nil {
		e.count.Add(1)
	}
	return added
}

// Remove forgets the sources with this kind and name, in all pools.
func (l *List) Remove(kind metric.Mixed, name string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	next := maps.Clone(l.entries(kind))
	maps.DeleteFunc(next, func(s Source, _ *entry) bool { return s.Name == name })
	l.kinds[kind].Store(&next)
}

// Findings returns all sources, beginning with the most frequent one.
func (l *List) Findings() (all []Finding) {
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
