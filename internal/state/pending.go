package state

import "slices"

// Pending names the strays that ringmain rehome was asked for, and has not brought home: all those on the nodes in Sources, and all that
// belong to the nodes in Homes. Each element is the ShortHash of a name, and must not be changed.
type Pending struct {
	Sources, Homes []string
}

// IsZero reports whether no strays are pending.
func (p Pending) IsZero() bool { return len(p.Sources)+len(p.Homes) == 0 }

// With returns the strays that are in p or in other.
func (p Pending) With(other Pending) Pending {
	union := func(a, b []string) []string { return slices.Compact(slices.Sorted(slices.Values(slices.Concat(a, b)))) }
	return Pending{Sources: union(p.Sources, other.Sources), Homes: union(p.Homes, other.Homes)}
}
