package state

import (
	"slices"
	"strings"
)

// A node of a durable pool can have several servers. Its entry in the list has the address of the present primary, so a failover
// changes the entry, but neither the slot nor the place of any key. A file lists the same servers in any order.

// Addresses is a set of addresses. It is a text, so that a Listed can be compared. The zero value is empty.
type Addresses string

// addressSeparator is in no address, not even in the path of a socket.
const addressSeparator = "\n"

// NewAddresses returns the set of these addresses.
func NewAddresses(list ...string) Addresses {
	sorted := slices.Compact(slices.Sorted(slices.Values(list)))
	return Addresses(strings.Join(sorted, addressSeparator))
}

// List returns the addresses in ascending order.
func (a Addresses) List() []string {
	if a == "" {
		return nil
	}
	return strings.Split(string(a), addressSeparator)
}

// Servers returns the addresses of all servers of the node, with the primary first.
func (s Listed) Servers() []string { return append([]string{s.Address}, s.Replicas.List()...) }

// Has reports whether the primary or a replica is at an address.
func (s Listed) Has(address string) bool {
	return s.Address == address || s.Replicas != "" && slices.Contains(s.Replicas.List(), address)
}

// Overlaps reports whether two nodes have a server in common.
func (s Listed) Overlaps(other Listed) bool {
	return s.Has(other.Address) || slices.ContainsFunc(other.Replicas.List(), s.Has)
}

// SameServers reports whether two nodes have the same servers, whichever are their primaries.
func (s Listed) SameServers(other Listed) bool {
	other = other.WithPrimary(s.Address)
	return s.Address == other.Address && s.Replicas == other.Replicas
}

// FindNode returns the slot of the node with keys that a file's node stands for, or -1. That is the one whose primary it lists, or
// else the one with its name and one of its servers.
func FindNode(list []Listed, wanted Listed) int {
	if slot := slices.IndexFunc(list, func(s Listed) bool { return s.Weight > 0 && wanted.Has(s.Address) }); slot >= 0 {
		return slot
	}
	return slices.IndexFunc(list, func(s Listed) bool { return s.Weight > 0 && s.Name == wanted.Name && s.Overlaps(wanted) })
}

// WithPrimary returns the node with the same servers, of which the one at address is the primary. If it has no such server, it stays as it is.
func (s Listed) WithPrimary(address string) Listed {
	if s.Address == address || !s.Has(address) {
		return s
	}
	others := slices.DeleteFunc(s.Servers(), func(other string) bool { return other == address })
	s.Address = address
	s.Replicas = NewAddresses(others...)
	return s
}

// FoundAt returns a recorded node whose data has turned up on the primary of another entry. If that is none of its servers, it gets
// all servers of this entry, so that a copy never leads to the replicas of the original.
func (s Listed) FoundAt(at Listed) Listed {
	if s.Has(at.Address) {
		return s.WithPrimary(at.Address)
	}
	s.Address = at.Address
	s.Replicas = at.Replicas
	return s
}

// WithPrimariesOf returns a copy of the nodes in a file, in which each has the primary that it has in a list in use. Compare or
// connect to a file's nodes only in this form.
func WithPrimariesOf(file, used []Listed) []Listed {
	aligned := slices.Clone(file)
	for i, node := range aligned {
		if node.Replicas == "" {
			continue
		}
		k := slices.IndexFunc(used, func(s Listed) bool { return s.Name != "" && node.Has(s.Address) })
		if k >= 0 {
			aligned[i] = node.WithPrimary(used[k].Address)
		}
	}
	return aligned
}

// WithPrimariesOf returns the layout of a file with the primaries of a layout in use, see the function of this name.
func (l Layout) WithPrimariesOf(used Layout) Layout {
	l.Servers = WithPrimariesOf(l.Servers, used.Servers)
	return l
}
