// Package layout says which servers a pool has, and works out what changes if a source wants others. It does no I/O.
package layout

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/state"
	"ringmain/router"
)

// Server is a server of a pool, or a replica. The zero value stands for an empty server slot.
type Server struct {
	Name    string
	Address string // "" if it is not known yet
	Weight  int    // 0 for a replica, and for a server without keys
}

// identity returns what distinguishes a server from others.
func (s Server) identity() Server { return Server{Name: s.Name, Address: s.Address} }

// Replica is a replica that can answer reads.
type Replica struct {
	Name, Address string
	Primary       int // an index in Wanted.Servers
}

// Wanted has the servers that a pool should have, according to its source.
type Wanted struct {
	// Servers is empty if the source has not found any yet. In a fleet, the index is the server slot.
	Servers  []Server
	Replicas []Replica
	// Spare is the number of server slots for servers that a reload adds later, see File.
	Spare int
	// For a Redis Cluster, Owner returns the owner of a hash slot, as an index in Servers, or -1.
	Owner func(hashSlot int) int
	// For a managed pool, Decided has the same servers, and all else that places the keys.
	Decided *state.Layout
}

// Placed converts the servers for package router.
func (w Wanted) Placed() (list []router.Server) {
	for _, s := range w.Servers {
		list = append(list, router.Server{Name: s.Name, Address: s.Address, Weight: s.Weight})
	}
	return list
}

// Layout has the servers of one version of a pool at one time. It is immutable. The number of a server is First plus its slot.
type Layout struct {
	Pool   string
	Source *Source
	Scope  router.Scope
	First  int
	// Slots has the server slots. The first Primaries of them are for servers with keys, and the others for replicas.
	Slots     []Server
	Primaries int
	// Listing places the keys on the servers. It is nil as long as the router.Addition of the pool does that.
	Listing *router.Listing
	// Readers has a list for each of the Primaries, see servers.Set.Readers. It is nil if no replica can answer reads.
	Readers [][]int32

	cfg                 *config.Pool     // only for the settings that a version of a pool keeps
	decided             *state.Layout    // see Wanted
	base                *router.Snapshot // has the pool
	primaries, replicas slots
}

// Size returns how many numbers a pool of a configuration needs if it begins with the servers w.
func Size(cfg *config.Config, pool string, w Wanted) int {
	primaries, replicas := SourceOf(cfg, pool).slots(cfg.Pools[pool], w)
	return primaries + replicas
}

// New returns the first layout of a pool in the configuration cfg, and what a snapshot needs to get this pool. The pool takes
// Size numbers, from first on.
func New(to *router.Snapshot, cfg *config.Config, pool string, first int, w Wanted, now time.Time) (*Layout, *router.Addition, error) {
	p, source := cfg.Pools[pool], SourceOf(cfg, pool)
	primaries, replicas := source.slots(p, w)
	l := &Layout{Pool: pool, Source: source, First: first, Primaries: primaries, cfg: p, primaries: make(slots, primaries), replicas: make(slots, replicas)}
	placed := poolOf(pool, p)
	if source != Sentinel && len(w.Servers) > 0 { // the addresses from Sentinel can change without a new snapshot
		placed.Servers = w.Placed()
	}
	if source.lists() {
		placed.Slots, placed.KeepOrder = primaries, source == File || source.managed
	}
	added, err := to.Prepare(placed, first)
	if err != nil {
		return nil, nil, err
	}
	l.Scope, l.base = added.Scope(), to.WithPool(added)
	slotOf := l.fill(w, now)
	if len(w.Servers) == 0 {
		l.Slots[0] = Server{Name: placed.Servers[0].Name, Weight: 1} // so that errors can name something
	} else if source == Cluster {
		l.Listing, err = l.list(w, slotOf)
	}
	return l, added, err
}

// Numbers returns the numbers of all server slots.
func (l *Layout) Numbers() (numbers []int32) {
	for slot := range l.Slots {
		numbers = append(numbers, int32(l.First+slot))
	}
	return numbers
}

// IsReplica reports whether a server slot is for a replica.
func (l *Layout) IsReplica(slot int) bool { return slot >= l.Primaries }

// Snapshot returns a snapshot in which the pool has these servers. It says nothing about other pools.
func (l *Layout) Snapshot() *router.Snapshot {
	if l.Listing == nil {
		return l.base
	}
	return l.base.WithListing(l.Scope, l.Listing)
}

// Step leads from one layout of a pool to the next one.
type Step struct {
	Before, After *Layout
	// Left and Joined have the server slots that lose and get a server or replica, in ascending order. A slot can be in both. A
	// server with another address counts as another one, but not a server with another weight.
	Left, Joined []int
}

// Listing returns the Listing after the step, or nil if it is the same as before.
func (s *Step) Listing() *router.Listing {
	if s.After.Listing == s.Before.Listing {
		return nil
	}
	return s.After.Listing
}

// ErrNeedsRestart ends the error about a list that only a new process has room for.
var ErrNeedsRestart = errors.New("restart Ringmain")

// Fits returns an error with ErrNeedsRestart if the pool has too few server slots for n servers.
func (l *Layout) Fits(n int) error {
	if n > l.Primaries {
		return fmt.Errorf("pools.%s.nodes: at most %d nodes while Ringmain runs, are %d: %w", l.Pool, l.Primaries, n, ErrNeedsRestart)
	}
	return nil
}

// Next returns the step to the servers that the source wants now. It fails if they are too many or invalid.
func (l *Layout) Next(w Wanted, now time.Time) (*Step, error) {
	if err := l.Fits(len(w.Servers)); err != nil {
		return nil, err
	}
	next := *l
	next.primaries, next.replicas = slices.Clone(l.primaries), slices.Clone(l.replicas)
	slotOf := next.fill(w, now)
	s := &Step{Before: l, After: &next}
	next.decided = w.Decided
	if l.Source.lists() && (l.decided == nil || !l.decided.Equal(*w.Decided)) { // most plans have the same layout
		var err error
		if next.Listing, err = next.list(w, slotOf); err != nil {
			return nil, fmt.Errorf("pool %s: %w", l.Pool, err)
		}
	}
	for slot, is := range next.Slots {
		was := l.Slots[slot]
		if was.identity() == is.identity() {
			continue
		}
		if was.Name != "" {
			s.Left = append(s.Left, slot)
		}
		if is.Name != "" {
			s.Joined = append(s.Joined, slot)
		}
	}
	return s, nil
}

// fill sets Slots and Readers of a new layout. It returns the server slot of each wanted server. Replicas without a slot are not used.
func (l *Layout) fill(w Wanted, now time.Time) (slotOf []int) {
	l.Slots = make([]Server, l.Primaries+len(l.replicas))
	if l.Source.keepsSlots {
		for i := range w.Servers {
			slotOf = append(slotOf, i)
		}
	} else {
		slotOf = l.primaries.assign(w.Servers, now)
	}
	for i, s := range w.Servers {
		l.Slots[slotOf[i]] = s
	}
	if len(l.replicas) == 0 {
		return slotOf
	}
	var replicas []Server
	for _, r := range w.Replicas[:min(len(w.Replicas), len(l.replicas))] {
		replicas = append(replicas, Server{Name: r.Name, Address: r.Address})
	}
	l.Readers = make([][]int32, l.Primaries)
	for i, slot := range l.replicas.assign(replicas, now) {
		primary := slotOf[w.Replicas[i].Primary]
		if l.Readers[primary] == nil && l.cfg.Reads == "any" {
			l.Readers[primary] = []int32{int32(l.First + primary)}
		}
		l.Slots[l.Primaries+slot] = replicas[i]
		l.Readers[primary] = append(l.Readers[primary], int32(l.First+l.Primaries+slot))
	}
	return slotOf
}

// list places the keys on the wanted servers. slotOf is the result of fill.
func (l *Layout) list(w Wanted, slotOf []int) (*router.Listing, error) {
	if w.Decided != nil {
		return w.Decided.Listing(l.base, l.Scope)
	}
	var placed []router.Slot // in the order of the source, because the distribution `jump` can depend on it
	for i, s := range w.Servers {
		if s.Name != "" {
			placed = append(placed, router.Slot{Index: slotOf[i], Name: s.Name, Address: s.Address, Weight: s.Weight})
		}
	}
	if l.Source != Cluster {
		return l.base.List(l.Scope, placed)
	}
	slices.SortFunc(placed, func(a, b router.Slot) int { return a.Index - b.Index })
	return l.base.ListCluster(l.Scope, placed, func(hashSlot int) int {
		if owner := w.Owner(hashSlot); owner >= 0 {
			return slotOf[owner]
		}
		return -1
	})
}
