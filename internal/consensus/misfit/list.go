package misfit

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// Memory is how long a List keeps a source after its latest command.
	Memory = 15 * time.Minute
	// ReportInterval is the least time between two reports of a source.
	ReportInterval = time.Minute
	// MaxSources is the number of sources in a List. While it is full, others are ignored.
	MaxSources = 32
	// maxAlike is about how many of these are locks whose names begin with the same word.
	maxAlike = 8
)

// Refusal is a source of refused commands.
type Refusal struct {
	Cause Cause
	// Pattern is a name such as `locks[0] "lock:*"`, or "" for NoPattern. If Cause.IsInPool, Pool is set instead.
	Pattern, Pool string
}

// Example describes one refused command.
type Example struct {
	Command  string
	Database int
	// Error is the Text of an engine's Error. It is "" for the others, which can quote keys.
	Error string
	// Owner is a result of RateLimits, or "". It is derived from a key.
	Owner string
	// Script is the beginning of the digest of a script that its guard has refused, or "".
	Script string
}

// CachedLocks is a source of commands on locks in a cache.
type CachedLocks struct {
	Pool     string
	Database int
	// IsUnlisted is set if patterns would not apply in Database.
	IsUnlisted bool
	// IsRefused is false for releases, extensions and harmless locks.
	IsRefused bool
	// Glob and Shared are as in Suggestion.
	Glob, Shared string
}

// CachedQueue is a source of refused commands on job queues, or on lists of tags, in a cache.
type CachedQueue struct {
	Pool, Command string
	IsTags        bool
}

// Lists has the misfits of a process. The zero value is ready.
type Lists struct {
	Refusals List[Refusal, Example]
	// The example of Cached is Suggestion.Exact.
	Cached List[CachedLocks, string]
	// The example of Queues is a pattern for may_forget.
	Queues List[CachedQueue, string]
}

// NoteCached is Note for l.Cached. Names such as user:alice:lock are a source each, so it ignores those that would crowd out the others.
func (l *Lists) NoteCached(source CachedLocks, exact string, now time.Time) (count uint64) {
	if e, _ := l.Cached.find(source, now); e == nil {
		alike, first := 0, source.firstWord()
		for _, other := range l.Cached.load() {
			if !other.hasEnded(now) && other.source.firstWord() == first {
				alike++
			}
		}
		if alike >= maxAlike {
			return 0
		}
	}
	return l.Cached.Note(source, exact, now)
}

func (c CachedLocks) firstWord() string { return word.FindString(c.Glob + c.Shared) }

// Patterns describes the patterns that fit no key that is meant. See config.Config.PatternMistakes.
type Patterns struct{ Locks, Counters []string }

// Recent has the misfits at one time.
type Recent struct {
	// Patterns follows from the configuration, so Lists leaves it empty.
	Patterns Patterns
	Refusals []Seen[Refusal, Example]
	Cached   []Seen[CachedLocks, string]
	Queues   []Seen[CachedQueue, string]
}

// Recent returns the sources that have had a command within Memory.
func (l *Lists) Recent(now time.Time) Recent {
	return Recent{Refusals: l.Refusals.Recent(now), Cached: l.Cached.Recent(now), Queues: l.Queues.Recent(now)}
}

// Forget empties the lists. Call it when new settings may have cured their causes.
func (l *Lists) Forget() {
	l.Refusals.forget()
	l.Cached.forget()
	l.Queues.forget()
}

// Seen is what a List knows of a source.
type Seen[S comparable, E any] struct {
	Source S
	// Example is from the latest report.
	Example E
	// Count is the number of commands from First to Last.
	Count       uint64
	First, Last time.Time
}

// List counts recent commands by their source. The zero value is ready. Any goroutine may use it. Only a new source takes a lock.
type List[S comparable, E any] struct {
	mu      sync.Mutex                     // for changes of entries
	entries atomic.Pointer[[]*entry[S, E]] // the slice is immutable
}

type entry[S comparable, E any] struct {
	source S
	first  time.Time
	// last and reported are durations since first, so that they ignore changes of the clock.
	last, reported atomic.Int64
	count          atomic.Uint64
	example        atomic.Pointer[E]
}

func (e *entry[S, E]) latest() time.Time { return e.first.Add(time.Duration(e.last.Load())) }

func (e *entry[S, E]) hasEnded(now time.Time) bool { return now.Sub(e.latest()) >= Memory }

func (l *List[S, E]) load() []*entry[S, E] {
	if entries := l.entries.Load(); entries != nil {
		return *entries
	}
	return nil
}

// find returns the entry of a source, or else nil and whether there is room for it.
func (l *List[S, E]) find(source S, now time.Time) (_ *entry[S, E], hasRoom bool) {
	others := 0
	for _, e := range l.load() {
		switch {
		case e.hasEnded(now):
		case e.source == source:
			return e, true
		default:
			others++
		}
	}
	return nil, others < MaxSources
}

// Note counts a command. For the first one of a source, and then once per ReportInterval, it keeps the example, and returns the count,
// which the caller may log. Otherwise, it returns 0.
func (l *List[S, E]) Note(source S, example E, now time.Time) (count uint64) {
	e, hasRoom := l.find(source, now)
	switch {
	case !hasRoom:
		return 0
	case e == nil && l.add(source, example, now):
		return 1
	case e == nil: // another loop was faster
		return l.Note(source, example, now)
	}
	age, reported := int64(now.Sub(e.first)), e.reported.Load()
	e.last.Store(age)
	count = e.count.Add(1)
	if age-reported < int64(ReportInterval) || !e.reported.CompareAndSwap(reported, age) {
		return 0
	}
	kept := example // only this copy is allocated
	e.example.Store(&kept)
	return count
}

// add adds a source with its first command, unless the list has it or is full.
func (l *List[S, E]) add(source S, example E, now time.Time) (added bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if e, hasRoom := l.find(source, now); e != nil || !hasRoom {
		return false
	}
	e := &entry[S, E]{source: source, first: now}
	e.count.Store(1)
	e.example.Store(&example)
	next := append(slices.DeleteFunc(slices.Clone(l.load()), func(old *entry[S, E]) bool { return old.hasEnded(now) }), e)
	l.entries.Store(&next)
	return true
}

// Recent returns the sources that have had a command within Memory, in the order of their first ones.
func (l *List[S, E]) Recent(now time.Time) (list []Seen[S, E]) {
	for _, e := range l.load() {
		if !e.hasEnded(now) {
			list = append(list, Seen[S, E]{e.source, *e.example.Load(), e.count.Load(), e.first, e.latest()})
		}
	}
	return list
}

func (l *List[S, E]) forget() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.entries.Store(nil)
}
