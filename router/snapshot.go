// Package router finds the server of a key. The route with the longest matching prefix selects the
// pool. Then the key's hash tag is hashed, and the pool's distribution maps the hash to a server.
// The table for this is an immutable Snapshot, which can be used concurrently.
package router

import (
	"errors"
	"fmt"
	"slices"

	"github.com/cespare/xxhash/v2"
)

// Server is one Redis server of a pool.
type Server struct {
	// Name determines which keys the server gets. So the server keeps its keys if its address changes. Each name is
	// unique within the pool. To place keys like twemproxy, use the name that the server has there: its alias, or
	// host:port as written in twemproxy's configuration, or only host if the port is 11211.
	Name string
	// Address is host:port. This package does not use it.
	Address string
	// Pool is the name of the server's pool. New sets it.
	Pool string
	// Weight is the server's share of the keys, relative to the other servers in the pool. It is at
	// least 1, and its maximum depends on the distribution.
	Weight int
}

// Pool is a group of servers. Each key of the pool is stored on one of them.
type Pool struct {
	Name string
	// HashTag has the opening and the closing character of hash tags, as in "{}". If it is empty,
	// keys have no hash tags.
	HashTag string
	// Database is the database in which the servers store the pool's keys.
	Database int32
	// If a server is out, the other servers store its keys in the database Refuge. If Refuge is 0, the pool does
	// not reroute.
	Refuge int32
	// Databases are those that the pool reroutes, see Refuges.
	Databases Databases `json:",omitempty"`
	// Distribution is one of the names that the function Distributions returns. The default is ring.
	Distribution string
	// Hash is xxh64, which is the default, or a name from package keyhash.
	Hash string
	// Spread is nil if all keys are hashed. The JSON is a frozen spelling: proxies compare its hash, also during an upgrade.
	Spread *Spread `json:",omitempty"`
	// Servers must not be empty. Their order only matters for the distribution jump.
	Servers []Server
	// If servers have several names, Shares has these names, and decides where keys are placed. If Shares is nil,
	// each server has one name. The order of the shares only matters for the distribution jump.
	Shares []Share
	// Slots is the number of server slots, for pools in which servers come and go; see WithListing.
	// Servers are put in the first slots. If Slots is 0, the servers are fixed.
	Slots int
	// KeepOrder is for the distribution jump. If it is true, jump uses the servers of a Listing in the given order.
	// Otherwise, it sorts them by name, or by slot in a pool that reroutes.
	KeepOrder bool
	// If Cluster is set, the servers are the primaries of a Redis Cluster, and this cluster decides where keys are.
	// Such a pool has server slots. HashTag, Distribution, Hash and Spread are not used.
	Cluster bool
}

// Place says where a key is served: on which server, and in which database of this server. A single command can
// have several keys if their places are equal.
type Place struct {
	// Server is an index in Snapshot.Servers.
	Server int32
	// Database is the database on that server for clients in database 0, see Snapshot.DatabaseAt.
	Database int32
	// Rerouted is true for a refuge: the server stores the key because another server is out.
	Rerouted bool
	// HashSlot is the key's hash slot in a Redis Cluster, plus one. It is 0 in all other pools, and
	// for places that do not belong to a key.
	HashSlot uint16
}

// Snapshot determines the places of all keys. It is immutable. WithView and WithListing return
// modified copies.
type Snapshot struct {
	// Epoch is the version of the snapshot.
	Epoch uint64
	// Servers has the servers of all pools, in the given order. Empty server slots have no name. The slice must not
	// be modified.
	Servers []Server

	pools       []pool
	only        *pool   // the first pool, if there is only one
	routes      *routes // nil if all keys go to one pool, or if there are no routes
	defaultPool int32   // the index of the default route's pool; -1 if there are several pools but no routes
}

// distribution maps the hashes of a pool's keys to its servers.
type distribution interface {
	// owner returns the server for hash, as an index in the pool. Each hash has its own fixed order of all servers.
	// The servers in this order are the choices for the hash. owner returns the first choice that is not in the set
	// down, or -1 if all servers are in this set.
	owner(hash uint64, down ServerSet) int
}

// pool is a Pool that is prepared for look-ups.
type pool struct {
	tag          hashTag
	database     int32
	refuge       int32
	first        int32 // the index of the pool's first server in Snapshot.Servers
	ring         *Ring // the distribution, if it is a Ring and the hash function is xxh64; otherwise nil
	distribution distribution
	hash         keyHash
	expands      bool    // hashOf must expand the hashes: they have 32 bits, but the distribution needs 64
	cluster      bool    // distribution is a *hashSlots
	view         *view   // nil if no server is out and no keys are about to move
	spread       *spread // nil if all keys are hashed
	anchor       int     // the index of the anchor in the pool, if spread is set

	name  string
	kind  *distributionKind
	count int32 // the number of servers, or of server slots
	// homes has the homes of the current servers, if the pool has server slots. Otherwise it is
	// nil.
	homes []Place
	// keepOrder is Pool.KeepOrder.
	keepOrder bool
	databases Databases
}

// hashOf returns the hash of part in the form that the distribution needs.
func (p *pool) hashOf(part []byte) uint64 {
	h := p.hash.value(part)
	if p.expands {
		h = mix64(h, 0)
	}
	return h
}

// New builds a snapshot from pools and routes. If there is only one pool, routes can be empty. If there are
// several pools and no routes, there is no default pool, so clients cannot have the scope ByRoutes. The error
// contains everything that is wrong with the pools and routes.
func New(epoch uint64, pools []Pool, routes []Route) (*Snapshot, error) {
	if len(pools) == 0 {
		return nil, errors.New("no pools: there must be at least one")
	}
	s := &Snapshot{Epoch: epoch}
	var errs []error
	seen := map[string]bool{}
	for i := range pools {
		err := s.add(&pools[i])
		if seen[pools[i].Name] {
			err = errors.Join(err, errors.New("the name is used twice"))
		}
		seen[pools[i].Name] = true
		if err != nil {
			errs = append(errs, fmt.Errorf("pool %q: %w", pools[i].Name, err))
		}
	}
	if err := errors.Join(append(errs, s.setRoutes(pools, routes))...); err != nil {
		return nil, err
	}
	s.findOnly()
	return s, nil
}

// next returns a copy of the snapshot with the next epoch. The caller may modify the pools of this copy.
func (s *Snapshot) next() *Snapshot {
	next := *s
	next.Epoch++
	next.pools = slices.Clone(s.pools)
	next.findOnly()
	return &next
}

// add appends p to the pools.
func (s *Snapshot) add(p *Pool) error {
	if err := Check(*p); err != nil {
		return err
	}
	tag, err := newHashTag(p.HashTag)
	if err != nil {
		return err
	}
	prepared := pool{
		tag: tag, database: p.Database, refuge: p.Refuge, first: int32(len(s.Servers)), count: int32(len(p.Servers)),
		name: p.Name, kind: p.kind(), hash: hashes[p.hash()], keepOrder: p.KeepOrder, databases: p.Databases,
	}
	if !prepared.allRefuges().Fit() {
		return fmt.Errorf("the databases %v need a higher refuge than %d", p.Databases, p.Refuge)
	}
	prepared.expands = prepared.kind.evenHashes && prepared.hash.of32 != nil
	if p.Cluster {
		return s.addCluster(prepared, p)
	}
	if prepared.spread, err = newSpread(p.Spread); err != nil {
		return err
	}
	if p.Slots > 0 {
		return s.addSlots(prepared, p)
	}
	if prepared.distribution, err = prepared.kind.build(p.namesAndWeights()); err != nil {
		return err
	}
	if p.Shares != nil {
		prepared.distribution = &shared{prepared.distribution, p.Shares}
	} else if ring, ok := prepared.distribution.(*Ring); ok && !prepared.expands {
		prepared.ring = ring
	}
	prepared.anchor = prepared.anchorAmong(p.slots(), prepared.distribution, true)
	s.pools = append(s.pools, prepared)
	for _, server := range p.Servers {
		server.Pool = p.Name
		s.Servers = append(s.Servers, server)
	}
	return nil
}

// slots returns the servers, each in the slot of its index.
func (p *Pool) slots() (slots []Slot) {
	for i, server := range p.Servers {
		slots = append(slots, Slot{Index: i, Name: server.Name, Address: server.Address, Weight: server.Weight})
	}
	return slots
}

// addSlots appends a pool with server slots.
func (s *Snapshot) addSlots(prepared pool, p *Pool) error {
	prepared.count = int32(p.Slots)
	l, err := prepared.list(p.slots(), nil)
	if err != nil {
		return err
	}
	s.Servers = append(s.Servers, make([]Server, p.Slots)...)
	prepared.fill(s.Servers, l)
	s.pools = append(s.pools, prepared)
	return nil
}

// Pick returns the place of a key, for a client with this scope. If the key's server is out and the key is not
// rerouted, Pick returns the key's home, although this server is out. Any key is valid, even an empty one. Pick
// does not keep the key, and does not allocate.
func (s *Snapshot) Pick(scope Scope, key []byte) Place {
	p := s.poolOf(scope, key)
	part := p.tag.hashedPart(key)
	if p.view != nil {
		return p.place(p.spotOf(part))
	}
	if p.anchors(part) {
		return Place{Server: p.first + int32(p.anchor), Database: p.database}
	}
	if p.ring != nil {
		return Place{Server: p.first + int32(p.ring.Owner(xxhash.Sum64(part), nil)), Database: p.database}
	}
	if p.cluster {
		return p.clusterPlace(part)
	}
	return Place{Server: p.first + int32(p.distribution.owner(p.hashOf(part), nil)), Database: p.database}
}

// HashedPart returns the part of key that determines its place within the pool: its hash tag, or
// the whole key if it has none. The result is a slice of key.
func (s *Snapshot) HashedPart(scope Scope, key []byte) []byte {
	return s.poolOf(scope, key).tag.hashedPart(key)
}
