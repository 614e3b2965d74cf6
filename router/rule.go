package router

import "fmt"

// Rule has all that decides the places of keys in a Listing, besides the names and weights of its servers.
type Rule struct {
	// Distribution, Hash and HashTag replace the pool's settings of these names, see Pool.
	Distribution, Hash, HashTag string
	// Spread replaces that of the pool, also if it is nil.
	Spread *Spread
	// Vacated has the slots whose servers have no keys. Each of their keys has its home on its next choice, and no other key moves.
	Vacated ServerSet
	// Databases replaces those of a pool that reroutes.
	Databases Databases
}

// hashing is the part of a pool that a Rule can replace.
type hashing struct {
	tag       hashTag
	kind      *distributionKind
	hash      keyHash
	spread    *spread
	databases Databases
}

// ListBy is List with a Rule.
func (s *Snapshot) ListBy(scope Scope, slots []Slot, r Rule) (*Listing, error) {
	p, settings := s.pools[scope], Pool{Name: "listed", Distribution: r.Distribution, Hash: r.Hash, HashTag: r.HashTag, Spread: r.Spread, Servers: []Server{{Name: "any", Weight: 1}}}
	alone, err := New(1, []Pool{settings}, nil)
	if err != nil {
		return nil, err
	}
	h := &hashing{alone.pools[0].tag, alone.pools[0].kind, alone.pools[0].hash, alone.pools[0].spread, r.Databases}
	p.useHashing(h)
	if !p.allRefuges().Fit() {
		return nil, fmt.Errorf("the databases %v need a higher refuge than %d", p.databases, p.refuge)
	}
	l, err := p.list(slots, r.Vacated)
	if err != nil {
		return nil, err
	}
	l.hashing = h
	return l, nil
}

func (p *pool) useHashing(h *hashing) {
	p.tag, p.kind, p.hash, p.spread = h.tag, h.kind, h.hash, h.spread
	p.expands = h.kind.evenHashes && h.hash.of32 != nil
	if p.refuge != 0 {
		p.databases = h.databases
	}
}

// hashesLike reports whether both pools compute the same spot for each key.
func (p *pool) hashesLike(other *pool) bool {
	return p.tag == other.tag && p.hash.name == other.hash.name && p.expands == other.expands && sameSpread(p.spread, other.spread)
}
