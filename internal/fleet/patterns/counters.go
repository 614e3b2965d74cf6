package patterns

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"

	"ringmain/internal/dbkey"
	"ringmain/internal/state"
)

// Number is what the pools have in the ordinary key of a counter.
type Number struct {
	// N is the highest integer in any place where clients would find the key, if Found is set.
	N     int64
	Found bool
	// Expires is set if the key has a TTL, and IsOther if it has something other than an integer.
	Expires, IsOther bool
	// Err is set if a place cannot be asked. InFleet is then set if one such place is in the pool of a fleet.
	Err     error
	InFleet bool
	// IsSlow is set with Err if such a place is not known to be down.
	IsSlow bool
}

// With adds what further places have.
func (n Number) With(other Number) Number {
	if other.Found && (!n.Found || other.N > n.N) {
		n.N, n.Found = other.N, true
	}
	n.Expires, n.IsOther, n.Err = n.Expires || other.Expires, n.IsOther || other.IsOther, cmp.Or(n.Err, other.Err)
	return n
}

// ErrOtherPatterns means that a proxy may serve counters as ordinary keys. Its text lacks the subject.
var ErrOtherPatterns = errors.New("does not show the same patterns")

// Reach says which pools are asked for a Number.
type Reach int

// The reaches.
const (
	AllPools        Reach = iota
	Unsettled             // leaves out the pools whose fleets have settled the pattern
	UnsettledFleets       // also leaves out all pools without a fleet
)

// CounterBatch is how many ordinary keys are compared with their counters at a time.
const CounterBatch = 256

// counterSearch compares the ordinary keys of a pattern with its counters, until the first one shows that it cannot be settled.
// Any goroutine may call its methods.
type counterSearch struct {
	mu           sync.Mutex
	names        []string // not compared yet
	hasUnadopted bool
	err          error
}

func (c *counterSearch) add(ctx context.Context, finder Finder, p state.Pattern, name string) {
	c.mu.Lock()
	if !c.hasUnadopted && c.err == nil {
		c.names = append(c.names, name)
	}
	c.mu.Unlock()
	c.check(ctx, finder, p, CounterBatch)
}

// check compares the keys that were added, if there are at least so many.
func (c *counterSearch) check(ctx context.Context, finder Finder, p state.Pattern, least int) {
	var names []string
	c.mu.Lock()
	if len(c.names) >= least {
		names, c.names = c.names, nil
	}
	c.mu.Unlock()
	if names == nil {
		return
	}
	found, err := finder.FindUnadopted(ctx, p, names)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.hasUnadopted, c.err = c.hasUnadopted || found, cmp.Or(c.err, err)
}

// awaitsAdoption reports whether a search is known to be in vain for a pattern of counters.
func (s *settler) awaitsAdoption(p state.Pattern) bool {
	matches := matcherOf(p)
	return slices.ContainsFunc(s.fleet.Unadopted(), func(name string) bool { return matches([]byte(dbkey.Key(name))) })
}
