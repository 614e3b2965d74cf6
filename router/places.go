package router

// Some commands have no keys, for example DBSIZE. PoolPlaces has the places in one pool to which such a command is
// sent.
type PoolPlaces struct {
	Pool string
	// First is the index of the pool's first server in Snapshot.Servers.
	First int32
	// Count is the number of places.
	Count int
	// Span is the number of servers in the pool. If the pool has server slots, Span is the number of these slots. The
	// indexes start at First.
	Span int
	// Database is the pool's database on each server.
	Database int32
	// Refuge is the pool's refuge database, or 0 if the pool has none.
	Refuge int32
	// OtherPools is true if the client can also have keys in other pools.
	OtherPools bool

	places []Place // nil means the home of each server
}

// AllPlaces returns the homes of all servers in one pool. scope selects this pool. If scope is ByRoutes, it is the
// default pool. The other methods that return PoolPlaces use the same pool.
func (s *Snapshot) AllPlaces(scope Scope) PoolPlaces {
	i := s.poolOrDefault(scope)
	p := &s.pools[i]
	all := PoolPlaces{Pool: p.name, First: p.first, Count: int(p.count), Span: int(p.count), Database: p.database, Refuge: p.refuge}
	if p.homes != nil {
		all.places, all.Count = p.homes, len(p.homes)
	}
	if scope == ByRoutes && s.routes != nil {
		for _, other := range s.routes.pools {
			all.OtherPools = all.OtherPools || other != i
		}
	}
	return all
}

// poolOrDefault returns the index of the pool that scope selects. If scope is ByRoutes, this is the default pool.
func (s *Snapshot) poolOrDefault(scope Scope) int32 {
	if scope == ByRoutes {
		return s.defaultPool
	}
	return int32(scope)
}

// Explanation has the steps by which Pick finds the server of a key.
type Explanation struct {
	Pool string
	// Route is the prefix of the route that has selected the pool. It is empty for the default route, and if the client
	// can use only one pool.
	Route string
	// HashedPart is the hash tag, or the whole key if it has none. It is a slice of the key.
	HashedPart []byte
	// Anchored is set if the pool's Spread does not name the key. Its hash then does not matter.
	Anchored bool
	// HashName is the name of the hash function, and Hash is its result.
	HashName     string
	Hash         uint64
	Distribution string
	// HashSlot is the key's hash slot, plus one, if the pool is a Redis Cluster. Otherwise, it is 0.
	HashSlot int
	// In some pools, a server has several names (see Share), and the key's hash selects one of them. Name is the
	// selected name. In all other pools, Name is empty.
	Name string
	// Choices has all servers in the pool, as indexes in Snapshot.Servers. The first server is the owner. Each of the
	// others gets the key if all servers before it are down.
	Choices []int32
}

// Explain explains the result of Pick. It is slower than Pick, and allocates.
func (s *Snapshot) Explain(scope Scope, key []byte) Explanation {
	p := s.poolOf(scope, key)
	part := p.tag.hashedPart(key)
	e := Explanation{Pool: p.name, HashedPart: part, HashName: p.hash.name, Hash: p.hash.value(part), Distribution: p.kind.name}
	if scope < 0 && s.routes != nil {
		e.Route = s.routes.prefixes[s.routes.find(key)]
	}
	if p.cluster {
		p.explainCluster(&e)
		return e
	}
	at := p.spotOf(part)
	e.Anchored = at.anchored
	if d, ok := p.distribution.(*shared); ok && !at.anchored {
		e.Name = d.shares[d.share(at.hash, nil)].Name
	}
	down := make(ServerSet, (p.count+63)/64)
	for owner := p.ownerOf(at); owner >= 0; owner = p.distribution.owner(at.hash, down) {
		e.Choices = append(e.Choices, p.first+int32(owner))
		down.add(owner)
	}
	return e
}

// UsedPlaces returns the places in use. If homes is true, it leaves out the refuges. Set homes to true for commands
// that are not rerouted.
func (s *Snapshot) UsedPlaces(scope Scope, homes bool) PoolPlaces {
	return s.viewPlaces(scope, func(v *view) []Place {
		if homes {
			return v.homes
		}
		return v.used
	})
}

// EachHome calls f(home) for the home of every server that is in use, in all pools that clients with this scope can
// use.
func (s *Snapshot) EachHome(scope Scope, f func(Place)) {
	s.anyPool(scope, func(p *pool) bool {
		homes := p.homes
		switch {
		case p.view != nil:
			homes = p.view.homes
		case homes == nil:
			for i := range p.count {
				f(Place{Server: p.first + i, Database: p.database})
			}
		}
		for _, home := range homes {
			f(home)
		}
		return false
	})
}

// PlacesToFlush returns the homes that a flush must empty: the homes on all servers whose keys are not rerouted. Some
// of these servers may be out. If a flush skipped such a server, its keys would reappear when the server returns.
func (s *Snapshot) PlacesToFlush(scope Scope) PoolPlaces {
	return s.viewPlaces(scope, func(v *view) []Place { return v.flushed })
}

// viewPlaces calls placesIn with the pool's current view, and returns the result. If the pool has no view, it returns
// the result of AllPlaces.
func (s *Snapshot) viewPlaces(scope Scope, placesIn func(*view) []Place) PoolPlaces {
	result := s.AllPlaces(scope)
	if v := s.pools[s.poolOrDefault(scope)].view; v != nil {
		result.places = placesIn(v)
		result.Count = len(result.places)
	}
	return result
}

// EachOut calls f(server) for each server that is out, in the pool that AllPlaces uses.
func (s *Snapshot) EachOut(scope Scope, f func(server int32)) {
	p := &s.pools[s.poolOrDefault(scope)]
	for i := range p.count {
		if p.view != nil && p.view.Out.Has(int(i)) {
			f(p.first + i)
		}
	}
}

// EachRefugeOf calls f(refuge) for each refuge that is in use, in all pools that clients with this scope can use.
func (s *Snapshot) EachRefugeOf(scope Scope, f func(Place)) {
	s.anyPool(scope, func(p *pool) bool {
		p.refuges(f)
		return false
	})
}

// EachRefuge calls f(refuge) for each refuge that is in use, in all pools.
func (s *Snapshot) EachRefuge(f func(Place)) {
	for i := range s.pools {
		s.pools[i].refuges(f)
	}
}

// refuges calls f(refuge) for each refuge of the pool that is in use.
func (p *pool) refuges(f func(Place)) {
	if v := p.view; v != nil {
		for _, place := range v.used[len(v.homes):] {
			f(place)
		}
	}
}

// Place returns the place with index i.
func (p PoolPlaces) Place(i int) Place {
	if p.places != nil {
		return p.places[i]
	}
	return Place{Server: p.First + int32(i), Database: p.Database}
}

// MayHaveKeys reports whether clients with this scope can have keys on the server with this index.
func (s *Snapshot) MayHaveKeys(scope Scope, server int32) bool {
	return s.anyPool(scope, func(p *pool) bool { return p.hasServer(server) })
}

// DatabaseOf returns the database that a server's pool uses.
func (s *Snapshot) DatabaseOf(server int32) int32 { return s.poolAt(server).database }

// RefugeOf returns the refuge of a server's pool, or 0 if the pool does not reroute.
func (s *Snapshot) RefugeOf(server int32) int32 { return s.poolAt(server).refuge }

// poolAt returns the pool of a server.
func (s *Snapshot) poolAt(server int32) *pool {
	i := 0
	for p := &s.pools[i]; server < p.first || server >= p.first+p.count; p = &s.pools[i] {
		i++
	}
	return &s.pools[i]
}

// MaySelect reports whether the settings of all pools that clients with this scope can use allow them to select a database.
func (s *Snapshot) MaySelect(scope Scope, database int) bool {
	return database == 0 || !s.anyPool(scope, func(p *pool) bool { return p.database != 0 || p.refuge != 0 && database >= p.databaseLimit() })
}

// UsesOtherDatabase reports whether clients with this scope can use a pool with a database other than 0.
func (s *Snapshot) UsesOtherDatabase(scope Scope) bool {
	return s.anyPool(scope, func(p *pool) bool { return p.database != 0 })
}

// anyPool calls f for each pool that clients with this scope can use, until f returns true. It reports whether f has
// returned true.
func (s *Snapshot) anyPool(scope Scope, f func(*pool) bool) bool {
	switch {
	case scope >= 0:
		return f(&s.pools[scope])
	case s.routes == nil:
		return f(&s.pools[s.defaultPool])
	}
	for _, i := range s.routes.pools {
		if f(&s.pools[i]) {
			return true
		}
	}
	return false
}
