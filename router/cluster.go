package router

import (
	"fmt"
	"slices"

	"ringmain/router/keyhash"
)

// HashSlots is the number of hash slots in a Redis Cluster. Each slot belongs to one primary.
const HashSlots = 16384

// hashSlots is the distribution of a Redis Cluster. For each hash slot, owners has the server slot of the owner, or -1 if
// the hash slot has no owner. first is the first server slot in use.
type hashSlots struct {
	owners [HashSlots]int16
	first  int
}

// owner implements distribution. hash is a hash slot. If this slot has no owner, the result is the first server. This server
// then answers with the cluster's own error.
func (h *hashSlots) owner(hash uint64, down ServerSet) int {
	owner := int(h.owners[hash])
	switch {
	case down != nil && owner >= 0 && down.Has(owner):
		return -1 // the other servers do not have this server's keys
	case owner < 0:
		return h.first
	}
	return owner
}

// HashSlotOf returns the hash slot of a key. part is the part of the key that is hashed, see Snapshot.HashedPart.
func HashSlotOf(part []byte) int { return int(keyhash.CRC16(part) % HashSlots) }

// clusterPlace returns the place of a key in a Redis Cluster.
func (p *pool) clusterPlace(part []byte) Place {
	slot := HashSlotOf(part)
	return Place{Server: p.first + int32(p.distribution.owner(uint64(slot), nil)), Database: p.database, HashSlot: uint16(slot) + 1}
}

// explainCluster completes the explanation of a key in a Redis Cluster. If the key's hash slot has no owner, e.Choices stays
// empty.
func (p *pool) explainCluster(e *Explanation) {
	e.HashName, e.Hash, e.Distribution = "crc16", uint64(keyhash.CRC16(e.HashedPart)), "cluster"
	slot := HashSlotOf(e.HashedPart)
	e.HashSlot = slot + 1
	if owner := p.distribution.(*hashSlots).owners[slot]; owner >= 0 {
		e.Choices = []int32{p.first + int32(owner)}
	}
}

// addCluster appends a pool whose servers form a Redis Cluster. At first, no hash slot has an owner.
func (s *Snapshot) addCluster(prepared pool, p *Pool) error {
	prepared.count, prepared.cluster, prepared.expands = int32(p.Slots), true, false
	prepared.tag = hashTag{true, '{', '}', "{}"}
	var slots []Slot
	for i, server := range p.Servers {
		slots = append(slots, Slot{Index: i, Name: server.Name, Address: server.Address})
	}
	l, err := prepared.listCluster(slots, func(int) int { return -1 })
	if err != nil {
		return err
	}
	s.Servers = append(s.Servers, make([]Server, p.Slots)...)
	prepared.fill(s.Servers, l)
	s.pools = append(s.pools, prepared)
	return nil
}

// ListCluster creates a Listing for one pool, which must be a Redis Cluster. scope selects this pool. slots are its
// server slots, sorted by Slot.Index. owner must return the server slot that owns a hash slot, or -1 if the hash slot
// has no owner.
func (s *Snapshot) ListCluster(scope Scope, slots []Slot, owner func(hashSlot int) int) (*Listing, error) {
	return s.pools[scope].listCluster(slots, owner)
}

// listCluster does the work of Snapshot.ListCluster.
func (p *pool) listCluster(slots []Slot, owner func(int) int) (*Listing, error) {
	slots = slices.Clone(slots)
	for i, slot := range slots {
		slots[i].Weight = 1 // any number that is not 0
		if slot.Index < 0 || slot.Index >= int(p.count) {
			return nil, fmt.Errorf("server slot %d: must be 0 to %d", slot.Index, p.count-1)
		}
	}
	h := &hashSlots{}
	if len(slots) > 0 {
		h.first = slots[0].Index
	}
	for i := range h.owners {
		h.owners[i] = int16(owner(i))
	}
	return &Listing{slots: slots, distribution: h}, nil
}

// WithHashSlot returns a copy of the snapshot in which the given server owns a hash slot of its
// pool. If the server owns it already, the result is the snapshot itself.
func (s *Snapshot) WithHashSlot(server int32, hashSlot int) *Snapshot {
	p := s.poolAt(server)
	old, owner := p.distribution.(*hashSlots), int16(server-p.first)
	if old.owners[hashSlot] == owner {
		return s
	}
	changed := *old
	changed.owners[hashSlot] = owner
	next := s.next()
	next.poolAt(server).distribution = &changed
	return next
}

// FirstOf returns the first server of the pool to which the given server belongs.
func (s *Snapshot) FirstOf(server int32) int32 { return s.poolAt(server).first }

// SameOwners reports whether all hash slots of a Redis Cluster have the same owners in both snapshots.
func (s *Snapshot) SameOwners(other *Snapshot, scope Scope) bool {
	return s.pools[scope].distribution.(*hashSlots).owners == other.pools[scope].distribution.(*hashSlots).owners
}

// IsCluster reports whether a server belongs to a Redis Cluster.
func (s *Snapshot) IsCluster(server int32) bool { return s.poolAt(server).cluster }

// HashSlotOwner returns the owner of a hash slot, in the Redis Cluster to which the given server belongs.
func (s *Snapshot) HashSlotOwner(server int32, hashSlot int) int32 {
	p := s.poolAt(server)
	return p.first + int32(p.distribution.owner(uint64(hashSlot), nil))
}

// NodeAt returns the node with the given address in the Redis Cluster to which the given server belongs, or -1 if there
// is no such node. The server must belong to a Redis Cluster.
func (s *Snapshot) NodeAt(server int32, address string) int32 {
	for _, home := range s.poolAt(server).homes {
		if s.Servers[home.Server].Address == address {
			return home.Server
		}
	}
	return -1
}

// ChannelPlace returns the place of a shard channel, in the Redis Cluster to which the given server belongs.
func (s *Snapshot) ChannelPlace(server int32, channel []byte) Place {
	p := s.poolAt(server)
	return p.clusterPlace(p.tag.hashedPart(channel))
}

// HasLeft reports whether the hash slot p.HashSlot now belongs to another node than p.Server.
func (s *Snapshot) HasLeft(p Place) bool {
	return p.HashSlot != 0 && s.HashSlotOwner(p.Server, int(p.HashSlot)-1) != p.Server
}

// UsesCluster reports whether clients with this scope can use a Redis Cluster.
func (s *Snapshot) UsesCluster(scope Scope) bool {
	return s.anyPool(scope, func(p *pool) bool { return p.cluster })
}
