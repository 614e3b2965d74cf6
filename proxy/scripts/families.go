package scripts

import (
	"bytes"
	"maps"
	"sync"
	"sync/atomic"

	"ringmain/internal/command"
	"ringmain/internal/metric"
	"ringmain/proxy/locate"
)

// Family stands for the keys whose hashed parts begin with Prefix, such as "rq:job:". Some of them were used together with keys that
// have other hashed parts. Applications with such keys have too many for Pairs, but few families, which tell what may be spread.
type Family struct {
	Pool, Prefix string
	// Anchored is set if the pool did not spread these keys.
	Anchored bool
}

// Fit returns the family to add to a collection with n of them and a soft limit. Beyond the limit, that is the wider family of the
// first word, and beyond twice as many that of the first byte, of which there are few.
func (f Family) Fit(n, limit int) Family {
	switch {
	case n >= 2*limit:
		f.Prefix = f.Prefix[:min(len(f.Prefix), 1)]
	case n >= limit:
		f.Prefix = string(firstWords([]byte(f.Prefix), 1))
	}
	return f
}

const (
	// A prefix has at most maxFamilyWords words, and maxFamilyPrefix bytes.
	maxFamilyWords  = 3
	maxFamilyPrefix = 48
	// maxFamilies is the limit of a Families, see Family.Fit.
	maxFamilies = 128
)

// familyPrefix returns the beginning of a hashed part that is likely to be no id: its first words with their separators.
func familyPrefix(part []byte) []byte { return firstWords(part, maxFamilyWords) }

// firstWords returns up to limit words of a hashed part. They end before a word with a digit, or with this digit if it is in the first one.
func firstWords(part []byte, limit int) []byte {
	end, words := 0, 0
	for i, c := range part[:min(len(part), maxFamilyPrefix)] {
		switch {
		case '0' <= c && c <= '9' && words == 0:
			return part[:i+1]
		case '0' <= c && c <= '9':
			return part[:end]
		case !isAlphanumeric(c):
			if end, words = i+1, words+1; words == limit {
				return part[:end]
			}
		case words == 0:
			end = i + 1
		}
	}
	return part[:end]
}

// Families collects families until Take is called. The zero value is ready. Any goroutine may use it. Only a new family takes a lock.
type Families struct {
	mu   sync.Mutex                             // for changes of seen
	seen atomic.Pointer[map[Family]MixedSource] // the map is immutable
}

// Take returns the families since the previous call, each with its first source.
func (f *Families) Take() map[Family]MixedSource {
	f.mu.Lock()
	defer f.mu.Unlock()
	taken := f.load()
	f.seen.Store(nil)
	return taken
}

func (f *Families) load() map[Family]MixedSource {
	if m := f.seen.Load(); m != nil {
		return *m
	}
	return nil
}

// add adds the family with a prefix. It copies its arguments.
func (f *Families) add(pool string, prefix []byte, anchored bool, kind metric.Mixed, name []byte) {
	seen := f.load()
	if _, known := seen[Family{pool, string(prefix), anchored}]; known {
		return
	}
	family := Family{pool, string(prefix), anchored}.Fit(len(seen), maxFamilies)
	if _, known := seen[family]; known {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	next := map[Family]MixedSource{family: {pool, kind, string(name)}}
	maps.Copy(next, f.load())
	f.seen.Store(&next)
}

// noteFamily adds the family of a key.
func (c Checker) noteFamily(key []byte, kind metric.Mixed, name []byte) {
	prefix := familyPrefix(c.Snapshot.HashedPart(c.Scope, key))
	c.Counter.List.Families.add(c.PoolName(key), prefix, c.Snapshot.IsAnchored(c.Scope, key), kind, name)
}

// noteAnyAnchored adds the family of all anchored keys, for a script that may use some without declaring them. A guard lets these pass.
func (c Checker) noteAnyAnchored(pool string, kind metric.Mixed, name []byte) {
	c.Counter.List.Families.add(pool, nil, true, kind, name)
}

// noteFamilies adds the families of first and of each key or pattern in a request that has another hashed part, and the same place.
func (c Checker) noteFamilies(first []byte, cmd *command.Command, args [][]byte, kind metric.Mixed, name []byte) {
	part, place, found := c.Snapshot.HashedPart(c.Scope, first), c.Place(first), false
	note := func(key []byte) {
		if !bytes.Equal(part, c.Snapshot.HashedPart(c.Scope, key)) && c.Place(key) == place {
			c.noteFamily(key, kind, name)
			found = true
		}
	}
	positions := cmd.KeyPositions(args)
	for i, ok := positions.Next(); ok; i, ok = positions.Next() {
		note(args[i])
	}
	if locate.IsSort(cmd) {
		locate.FindPattern(args, func(pattern []byte) bool {
			if start, _, formsKeys := bytes.Cut(pattern, []byte("*")); formsKeys {
				note(start)
			}
			return false
		})
	}
	if found {
		c.noteFamily(first, kind, name)
	}
}

// NoteAnchored is called for a request whose keys are not mixed. Anchored keys are only together until the pool spreads them.
func (c Checker) NoteAnchored(keys *locate.Keys, cmd *command.Command, args [][]byte) {
	if keys.Found && keys.Text == "" && c.Snapshot.IsAnchored(c.Scope, keys.First) {
		c.noteFamilies(keys.First, cmd, args, metric.MixedCommand, []byte(cmd.Name))
	}
}
