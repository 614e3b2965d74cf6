package router

import "slices"

// View says which servers of a pool are out, and where their keys are served. The sets contain
// indexes within the pool.
type View struct {
	// Out has the servers that are out. If one of them is also in Rerouted, other servers serve its keys. Each of these
	// keys has a fixed order of servers, its choices. The first choice that is not out has the key in its refuge. If a
	// server is out and not in Rerouted, commands on its keys fail.
	Out, Rerouted ServerSet
	// Dirty has the servers whose refuge may contain old data. These refuges are not used.
	Dirty ServerSet
	// Refuge is the database that servers use as refuge.
	Refuge int32
}

// view is a View that is prepared for look-ups. A pool only has a view while servers are out or keys are about to move.
type view struct {
	View
	homes   []Place // the homes on servers that are in use
	used    []Place // homes, and the refuges in use
	flushed []Place // the result of PlacesToFlush: homes, and the homes on servers that are out and not rerouted
	// outIndexes is Out, converted to the indexes that the distribution of the pool's Listing uses.
	// It is nil if the pool has no Listing or the indexes are the same.
	outIndexes ServerSet
	// While a change is being prepared, next is the pool as it will be after the change (see WithMoves). Otherwise, next
	// is nil.
	next *pool
	// rehashes is set if next computes other hashes. All keys then count as moving.
	rehashes bool
}

// WithView returns a copy of the snapshot in which the pool that scope selects has the view v. scope must not be
// ByRoutes.
func (s *Snapshot) WithView(scope Scope, v View) *Snapshot {
	next := s.next()
	p := &next.pools[scope]
	p.view = nil
	if v.Out.nonEmpty() {
		p.view = p.prepare(v)
	}
	return next
}

// WithMoves returns a copy of the snapshot in which keys that are about to move are not served. Use this copy until the
// pool of the given scope gets the Listing l and the view v. For keys whose place will change, Pick returns the result
// of the method Moving. All other keys stay where they are. The pool must have server slots.
func (s *Snapshot) WithMoves(scope Scope, l *Listing, v View) *Snapshot {
	next := s.next()
	p := &next.pools[scope]
	later := *p // the pool after the change
	later.setListing(l)
	if v.Out.nonEmpty() {
		later.view = later.prepare(v)
	}
	current := p.prepare(View{})
	if p.view != nil {
		*current = *p.view
	}
	current.next, current.rehashes, p.view = &later, !p.hashesLike(&later), current
	return next
}

// While keys are about to move, Pick returns the result of Moving instead of a real place (see WithMoves). This place is
// in the last server slot of the pool, so this slot must stay empty.
func (s *Snapshot) Moving(scope Scope) Place { return s.pools[scope].movingPlace() }

func (p *pool) movingPlace() Place { return Place{Server: p.first + p.count - 1, Database: p.database} }

// prepare converts v to the form that look-ups need.
func (p *pool) prepare(v View) *view {
	prepared := &view{View: v}
	if l, ok := p.distribution.(*listed); ok {
		prepared.outIndexes = l.indexesOf(v.Out)
	}
	var servers []int // the servers that can have keys
	for i := range int(p.count) {
		if p.hasServer(p.first + int32(i)) {
			servers = append(servers, i)
		}
	}
	for _, i := range servers {
		home := Place{Server: p.first + int32(i), Database: p.database}
		if !v.Out.Has(i) {
			prepared.homes = append(prepared.homes, home)
		} else if v.Rerouted.Has(i) {
			continue
		}
		prepared.flushed = append(prepared.flushed, home)
	}
	prepared.used = append(prepared.used, prepared.homes...)
	if v.Rerouted.nonEmpty() {
		for _, i := range servers {
			if !v.Out.Has(i) && !v.Dirty.Has(i) {
				prepared.used = append(prepared.used, Place{Server: p.first + int32(i), Database: v.Refuge, Rerouted: true})
			}
		}
	}
	return prepared
}

// place returns the place of all keys with this spot. It is only called while the pool has a view. If no server serves
// these keys now, place returns their home, where commands fail. If the keys are about to move, it returns movingPlace.
func (p *pool) place(key spot) Place {
	at := p.placeNow(key)
	if next := p.view.next; next != nil && (p.view.rehashes || next.placeNow(key) != at) {
		return p.movingPlace()
	}
	return at
}

// placeNow returns the current place of all keys with this spot, even if these keys are about to move.
func (p *pool) placeNow(key spot) Place {
	v := p.view
	owner := p.ownerOf(key)
	if v != nil && v.Rerouted.Has(owner) {
		// If the refuge of the next choice is dirty, the key is not served. If a later choice
		// served it, the key would have to move again when this refuge is clean.
		if next := p.nextChoice(key.hash); next >= 0 && !v.Dirty.Has(next) {
			return Place{Server: p.first + int32(next), Database: v.Refuge, Rerouted: true}
		}
	}
	return Place{Server: p.first + int32(owner), Database: p.database}
}

// A hash has a fixed order of servers, its choices. nextChoice returns the first choice that is not out, or -1 if all
// servers are out.
func (p *pool) nextChoice(hash uint64) int {
	if l, ok := p.distribution.(*listed); ok {
		return l.choose(hash, p.view.outIndexes)
	}
	return p.distribution.owner(hash, p.view.Out)
}

// Home returns the place that a key has when no server is out.
func (s *Snapshot) Home(scope Scope, key []byte) Place {
	p := s.poolOf(scope, key)
	if p.cluster {
		return p.clusterPlace(p.tag.hashedPart(key))
	}
	return Place{Server: p.first + int32(p.ownerOf(p.spotOf(p.tag.hashedPart(key)))), Database: p.database}
}

// nonEmpty reports whether the set has any elements.
func (s ServerSet) nonEmpty() bool {
	return slices.ContainsFunc(s, func(word uint64) bool { return word != 0 })
}
