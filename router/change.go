package router

import "slices"

// A reload can add pools to a snapshot, replace them and remove them. The number of a server is its index in
// Snapshot.Servers. The servers of an added pool get new numbers, or those of pools that were replaced or removed
// earlier. The Scope of a pool stays the same when the pool is replaced.

// Empty returns a snapshot without pools, to which WithPool can add some. It must not be used for look-ups.
func Empty() *Snapshot { return &Snapshot{defaultPool: -1} }

// Addition is a pool that is prepared for look-ups, and will be added to a snapshot. It is immutable, and several
// snapshots can share it.
type Addition struct {
	scope   Scope
	pool    pool
	servers []Server
}

// Scope returns the scope in which all keys go to the pool.
func (a *Addition) Scope() Scope { return a.scope }

// Prepare prepares a pool for WithPool. If the snapshot has a pool with this name, the new one replaces it. first is
// the number for the pool's first server, and the other servers and server slots get the next numbers. No pool of the
// snapshot may have any of these numbers, not even the one that is replaced.
func (s *Snapshot) Prepare(p Pool, first int) (*Addition, error) {
	alone, err := New(1, []Pool{p}, nil)
	if err != nil {
		return nil, err
	}
	a := &Addition{scope: Scope(len(s.pools)), pool: alone.pools[0], servers: alone.Servers}
	if scope, known := s.ScopeOf(p.Name); known {
		a.scope = scope
	} else if i := slices.IndexFunc(s.pools, func(p pool) bool { return p.count == 0 }); i >= 0 { // see WithPool
		a.scope = Scope(i)
	}
	a.pool.first = int32(first)
	a.pool.homes = slices.Clone(a.pool.homes)
	for i := range a.pool.homes {
		a.pool.homes[i].Server += a.pool.first
	}
	return a, nil
}

// WithPool returns a copy of the snapshot that also has the prepared pool. If the pool is new, no route leads to it
// yet. If there are unused numbers between the snapshot's last server and the pool's first server, they are treated
// like empty server slots. If the pool gets numbers of a removed pool, the scope of that pool must no longer be used,
// and a later pool can get it.
func (s *Snapshot) WithPool(a *Addition) *Snapshot {
	next := s.next()
	next.Servers = make([]Server, max(len(s.Servers), int(a.pool.first)+len(a.servers)))
	copy(next.Servers, s.Servers)
	copy(next.Servers[a.pool.first:], a.servers)
	for i, p := range s.pools {
		if p.name == "" && p.first < a.pool.first+a.pool.count && a.pool.first < p.first+p.count {
			next.pools[i] = pool{}
		}
	}
	if int(a.scope) < len(next.pools) {
		next.pools[a.scope].clearServers(next.Servers)
		next.pools[a.scope] = a.pool
	} else {
		next.pools = append(next.pools, a.pool)
	}
	next.findOnly()
	return next
}

// WithoutPool returns a copy of the snapshot in which one pool has no servers and no name. scope selects this pool. The
// caller must first remove all routes to it. Look-ups with this scope still return places on the pool's former servers,
// until another pool gets their numbers.
func (s *Snapshot) WithoutPool(scope Scope) *Snapshot {
	next := s.next()
	next.Servers = slices.Clone(s.Servers)
	next.pools[scope].clearServers(next.Servers)
	next.pools[scope].name = ""
	return next
}

// clearServers empties the pool's elements in the list servers. Only the name of the pool stays in them.
func (p *pool) clearServers(servers []Server) {
	for i := range p.count {
		servers[p.first+i] = Server{Pool: p.name}
	}
}

// findOnly sets the field s.only: the first pool, if there is only one, or nil.
func (s *Snapshot) findOnly() {
	s.only = nil
	if len(s.pools) == 1 {
		s.only = &s.pools[0]
	}
}
