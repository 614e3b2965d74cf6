package router

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
)

// In some pools, servers come and go. Such a pool has a fixed number of server slots. Each server slot is
// an index in Snapshot.Servers, and always belongs to the same pool. So an old index never refers to a
// server of another pool. A Listing says which slots have a server.

// Slot is a server slot with a server in it.
type Slot struct {
	// Index is the index of the slot within the pool.
	Index int
	// Name determines the placement of keys. Address is not used here.
	Name, Address string
	// Weight is the server's share of the keys. A server with weight 0 has no keys.
	Weight int
}

// Listing has the servers in the slots of a pool, prepared for look-ups. It is immutable, and
// several snapshots can share it.
type Listing struct {
	slots        []Slot // sorted by index
	distribution distribution
	hashing      *hashing  // nil if the pool keeps its own
	vacated      ServerSet // see Rule
	anchor       int       // the slot of the anchor, see Spread
}

var errAllVacated = errors.New("all its servers are drained: undrain one first")

// The type listed wraps the distribution for the servers of a Listing. It converts between the indexes
// that the distribution uses and the indexes of slots.
type listed struct {
	distribution
	slots   []int32   // the slot of each server in the distribution
	vacated ServerSet // Rule.Vacated, converted to the indexes that the distribution uses
}

// sameIndexes reports whether the distribution uses the same indexes as the slots.
func (l *listed) sameIndexes() bool {
	for i, slot := range l.slots {
		if int(slot) != i {
			return false
		}
	}
	return l.vacated == nil
}

// owner implements distribution. Its result is the index of a slot. down also contains indexes of slots.
func (l *listed) owner(hash uint64, down ServerSet) int {
	return l.choose(hash, l.indexesOf(down))
}

// choose returns the first choice for hash that is not in excluded, or -1 if there is none. The result is
// the index of a slot, but excluded contains the indexes that the distribution uses.
func (l *listed) choose(hash uint64, excluded ServerSet) int {
	if excluded == nil {
		excluded = l.vacated
	}
	i := l.distribution.owner(hash, excluded)
	if i < 0 {
		return i
	}
	return int(l.slots[i])
}

// indexesOf converts a set of slots to the indexes that the distribution uses, and adds the vacated ones.
func (l *listed) indexesOf(slots ServerSet) ServerSet {
	if slots == nil {
		return nil
	}
	var indexes []int
	for i, slot := range l.slots {
		if slots.Has(int(slot)) || l.vacated.Has(i) {
			indexes = append(indexes, i)
		}
	}
	return NewServerSet(indexes...)
}

// List creates a Listing for one pool, which must have server slots. scope selects this pool, and must not
// be ByRoutes.
//
// The placement of keys only depends on the servers' names and weights. So proxies agree even if they have
// put the servers in different slots. But if the pool uses the distribution jump and reroutes, the
// placement also depends on the order of the slots. See also Pool.KeepOrder.
func (s *Snapshot) List(scope Scope, slots []Slot) (*Listing, error) {
	return s.pools[scope].list(slots, nil)
}

// list checks the servers in slots, and builds the distribution for them. vacated is as in Rule.
func (p *pool) list(slots []Slot, vacated ServerSet) (*Listing, error) {
	inOrder := slices.SortedFunc(slices.Values(slots), func(a, b Slot) int { return cmp.Compare(a.Index, b.Index) })
	placed := inOrder
	switch {
	case p.keepOrder:
		placed = slots
	case p.refuge == 0:
		placed = slices.SortedFunc(slices.Values(slots), func(a, b Slot) int { return cmp.Compare(a.Name, b.Name) })
	}
	l := &listed{}
	var servers []Server
	var withKeys []Slot
	for _, slot := range placed {
		if slot.Index < 0 || slot.Index >= int(p.count) {
			return nil, fmt.Errorf("server slot %d: must be 0 to %d", slot.Index, p.count-1)
		}
		if slot.Weight == 0 {
			continue
		}
		servers = append(servers, Server{Name: slot.Name, Weight: slot.Weight})
		l.slots = append(l.slots, int32(slot.Index))
		if !vacated.Has(slot.Index) {
			withKeys = append(withKeys, slot)
		}
	}
	err := errors.Join(checkServers(servers), p.kind.check(servers))
	if err != nil {
		return nil, err
	}
	if l.distribution, err = p.kind.build(servers); err != nil {
		return nil, err
	}
	if len(withKeys) == 0 {
		return nil, errAllVacated
	}
	made := &Listing{slots: inOrder, distribution: l}
	if vacated.nonEmpty() {
		l.vacated, made.vacated = l.indexesOf(vacated), vacated
	}
	made.anchor = p.anchorAmong(withKeys, l, p.keepOrder)
	return made, nil
}

// WithListing returns a copy of the snapshot in which one pool has the servers of l. scope selects this pool.
func (s *Snapshot) WithListing(scope Scope, l *Listing) *Snapshot {
	next := s.next()
	next.Servers = slices.Clone(s.Servers)
	next.pools[scope].fill(next.Servers, l)
	return next
}

// fill puts the servers of a Listing into the pool's slots. Empty slots have no name.
func (p *pool) fill(servers []Server, l *Listing) {
	own := servers[p.first:][:p.count]
	for i := range own {
		own[i] = Server{Pool: p.name}
	}
	for _, slot := range l.slots {
		own[slot.Index] = Server{Name: slot.Name, Address: slot.Address, Pool: p.name, Weight: slot.Weight}
	}
	p.setListing(l)
}

// setListing changes the pool, so that l decides where its keys are.
func (p *pool) setListing(l *Listing) {
	p.homes, p.view = nil, nil
	if l.hashing != nil {
		p.useHashing(l.hashing)
	}
	for _, slot := range l.slots {
		if slot.Weight > 0 && !l.vacated.Has(slot.Index) {
			p.homes = append(p.homes, Place{Server: p.first + int32(slot.Index), Database: p.database})
		}
	}
	p.distribution, p.ring, p.anchor = l.distribution, nil, l.anchor
	if d, ok := l.distribution.(*listed); ok && d.sameIndexes() { // no index has to be converted, so the wrapper is not needed
		p.distribution = d.distribution
		if ring, ok := p.distribution.(*Ring); ok && !p.expands {
			p.ring = ring
		}
	}
}

// hasServer reports whether the server with this index in Snapshot.Servers belongs to the pool.
func (p *pool) hasServer(server int32) bool {
	if server < p.first || server >= p.first+p.count {
		return false
	}
	return p.homes == nil || slices.ContainsFunc(p.homes, func(home Place) bool { return home.Server == server })
}

// Has reports whether there is a server with this index. It is false for empty server slots.
func (s *Snapshot) Has(server int32) bool { return s.Servers[server].Name != "" }
