package router

// KeyPool describes the pool of a key, as far as this matters for keys that are used together.
type KeyPool struct {
	Name string
	// HashTag has the two characters around hash tags. It is empty if keys have no hash tags.
	HashTag string
	// Servers is the number of servers, whether they are up or not.
	Servers int
	// Reroutes is set if the pool has a Refuge.
	Reroutes bool
}

// PoolOf returns the pool of a key, for a client with this scope. It does not allocate.
func (s *Snapshot) PoolOf(scope Scope, key []byte) KeyPool {
	p := s.poolOf(scope, key)
	described := KeyPool{Name: p.name, HashTag: p.tag.text, Servers: int(p.count), Reroutes: p.refuge != 0}
	if p.homes != nil {
		described.Servers = len(p.homes)
	}
	return described
}

// Borders returns the prefixes at which the routes enter (true) or leave (false) the pool of key. Another key is in this
// pool if the longest of these prefixes that it begins with has the value true. Borders returns nil if all keys of a
// client with this scope are in one pool.
func (s *Snapshot) Borders(scope Scope, key []byte) map[string]bool {
	if scope >= 0 || s.routes == nil {
		return nil
	}
	r, borders := s.routes, map[string]bool{}
	own := r.pools[r.find(key)]
	for i, prefix := range r.prefixes {
		if inside := r.pools[i] == own; i == 0 || inside != (r.pools[r.shorter[i]] == own) {
			borders[prefix] = inside
		}
	}
	return borders
}
