package state

import (
	"cmp"
	"fmt"
	"slices"

	"ringmain/router"
)

// Listed is a server in the list of a pool that several proxies share. A server's index in the list is its server slot, and
// does not change. A slot without a server has no name.
type Listed struct {
	Name    string `json:"name,omitempty"`
	Address string `json:"address,omitempty"`
	// Weight is the server's share of the keys. A server that joins or leaves has weight 0, and no keys. While a server
	// moves to another address, the list has two entries with its name, and only the entry for the server with the keys
	// has a weight above 0.
	Weight int `json:"weight,omitempty"`
	// Replicas has the other servers of the node, see node.go.
	Replicas Addresses `json:"replicas,omitempty"`
}

// MaxSlots is the maximum number of servers in a list.
const MaxSlots = 255

// The actions of a ListChange.
const (
	AddServer    = "add"
	RemoveServer = "remove"
	WeighServer  = "weight"
	MoveServer   = "move"
	// SetReplicas gives a node other replicas. Its servers are Replicas and Address, or its present primary if that is "".
	SetReplicas = "replicas"
	// FailOver makes another server the primary of a node, see Failover.
	FailOver = "failover"
	// Rebuild gives the replica at Address a full copy in place of its data.
	Rebuild = "rebuild"
	// Rehash only changes the hash settings. It is a step towards a Goal.
	Rehash = "hash"
)

// ListChange is a change of the list of servers that an operator requests.
type ListChange struct {
	Action string `json:"action"`
	Name   string `json:"name"`
	// Address is only used with AddServer, MoveServer, SetReplicas and Rebuild, and Weight only with AddServer and WeighServer.
	Address string `json:"address,omitempty"`
	Weight  int    `json:"weight,omitempty"`
	// Replicas is used with AddServer, MoveServer and SetReplicas.
	Replicas Addresses `json:"replicas,omitempty"`
	// Failover is only used with FailOver.
	Failover Failover `json:"failover,omitzero"`
	// Stopped is the operator's word that the servers of the node, which is out, do not run, see Coordinator.mustHear.
	Stopped bool    `json:"stopped,omitempty"`
	Hashing Hashing `json:"-"` // for rehash
}

// Slots returns the list in the form that package router needs.
func Slots(list []Listed) (slots []router.Slot) {
	for i, s := range list {
		if s.Name != "" {
			slots = append(slots, router.Slot{Index: i, Name: s.Name, Address: s.Address, Weight: s.Weight})
		}
	}
	return slots
}

// Find returns the slot of the server that has this name and a weight above 0, or -1 if there is none.
func Find(list []Listed, name string) int {
	return slices.IndexFunc(list, func(s Listed) bool { return s.Name == name && s.Weight > 0 })
}

func ListOf(servers []Planned) []Listed {
	list := make([]Listed, len(servers))
	for i, s := range servers {
		list[i] = s.Listed
	}
	return list
}

// Apply returns the list after a change. joining is the slot of the server that joins, or -1 if no server joins.
// leaving is the slot of the server that leaves, or -1 if no server leaves. The error is a Refusal.
func (c *ListChange) Apply(list []Listed) (next []Listed, joining, leaving int, err error) {
	if c.Action == Rehash {
		return list, -1, -1, nil
	}
	slot := Find(list, c.Name)
	if err := c.conflict(list, slot); err != nil {
		return nil, -1, -1, err
	}
	next, joining, leaving = slices.Clone(list), -1, -1
	if c.Action == AddServer || c.Action == MoveServer {
		if joining = FreeSlot(list, 0); joining < 0 {
			return nil, -1, -1, Refused(fmt.Sprintf("the list has %d nodes, which is the maximum: remove one first", MaxSlots))
		}
		if joining == len(next) {
			next = append(next, Listed{})
		}
	}
	switch c.Action {
	case AddServer:
		next[joining] = Listed{Name: c.Name, Address: c.Address, Weight: max(c.Weight, 1), Replicas: c.Replicas}
	case WeighServer:
		next[slot].Weight = c.Weight
	case MoveServer:
		next[joining] = Listed{Name: c.Name, Address: c.Address, Weight: list[slot].Weight, Replicas: c.Replicas}
		next[slot], leaving = Listed{}, slot
	case SetReplicas:
		next[slot].Address = cmp.Or(c.Address, list[slot].Address)
		next[slot].Replicas = c.Replicas
		next[slot] = next[slot].WithPrimary(list[slot].Address)
	case RemoveServer:
		next[slot], leaving = Listed{}, slot
	default:
		return nil, -1, -1, Refused(fmt.Sprintf("the change %q is unknown to this version: upgrade all members first", c.Action))
	}
	return next, joining, leaving, nil
}

// conflict returns a Refusal if the change contradicts the list: for example, if the server to add is already in the
// list. slot is the slot of the server with the name c.Name, or -1 if there is none.
func (c *ListChange) conflict(list []Listed, slot int) error {
	switch {
	case c.Action == AddServer && slot >= 0:
		return Refusal{Reason: fmt.Sprintf("node %q is in the list already, at %s: choose another name", c.Name, list[slot].Address), Done: list[slot].Address == c.Address}
	case c.Action != AddServer && slot < 0:
		return Refusal{Reason: fmt.Sprintf("no server is called %q: ringmain servers lists the names", c.Name), Done: c.Action == RemoveServer}
	case c.Action != AddServer && c.Action != MoveServer:
		return nil
	}
	if i := slices.IndexFunc(list, func(s Listed) bool {
		return s.Name != "" && s.Overlaps(Listed{Address: c.Address, Replicas: c.Replicas})
	}); i >= 0 {
		return Refusal{Reason: fmt.Sprintf("%s is the address of node %q already: choose another address", c.Address, list[i].Name), Done: i == slot}
	}
	return nil
}

// FreeSlot returns the slot for a new server, or -1. slots is as in Settings. It prefers slots that were never used. If a slot was used before,
// proxies can for a moment mistake the new server for the previous server of this slot.
func FreeSlot(list []Listed, slots int) int {
	if len(list) < cmp.Or(slots, MaxSlots) {
		return len(list)
	}
	return slices.IndexFunc(list, func(s Listed) bool { return s.Name == "" })
}

// SameOwners reports whether both lists place every key in the same server slot.
func SameOwners(a, b []Listed) bool {
	for i := range max(len(a), len(b)) {
		var x, y Listed
		if i < len(a) {
			x = a[i]
		}
		if i < len(b) {
			y = b[i]
		}
		if x.Weight != y.Weight || x.Weight > 0 && x.Name != y.Name {
			return false
		}
	}
	return true
}

func HasAddress(list []Listed, address string) bool {
	return slices.ContainsFunc(list, func(s Listed) bool { return s.Has(address) })
}
