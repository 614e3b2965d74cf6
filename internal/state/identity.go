package state

import (
	"fmt"
	"slices"
	"strings"
)

// Names do not tell pools apart, because most are called main. So each pool has a random id in its markers and plans. Those of 0.3.0 have
// none, and are told apart by their servers.

// Identity is what a marker, a plan or a Controller says about its pool.
type Identity struct {
	ID        string   // "" if it is not known
	Addresses []string // of the servers of the nodes with a weight, sorted
}

func IdentityOf(id string, list []Listed) Identity {
	found := Identity{ID: id}
	for _, s := range WithKeys(list) {
		found.Addresses = append(found.Addresses, s.Servers()...)
	}
	slices.Sort(found.Addresses)
	return found
}

func (m *Marker) Identity() Identity {
	if m.Layout != nil {
		return IdentityOf(m.ID, m.Layout.Servers)
	}
	var list []Listed
	for _, member := range m.Servers {
		list = append(list, Listed{Address: member[strings.LastIndex(member, " ")+1:], Weight: 1})
	}
	return IdentityOf(m.ID, list)
}

// Differs reports whether two identities are those of different pools. A common server at the address except proves nothing.
//
// The same servers are the same pool, because a stored record may lack the id. A cache also gets a new id if it starts while its
// markers cannot be read, so ids only separate pools if these are durable.
func (a Identity) Differs(b Identity, durable bool, except string) bool {
	bothNamed := a.ID != "" && b.ID != ""
	switch {
	case bothNamed && a.ID == b.ID, slices.Equal(a.Addresses, b.Addresses):
		return false
	case bothNamed && durable:
		return true
	}
	others := slices.DeleteFunc(slices.Clone(a.Addresses), func(address string) bool { return address == except })
	return len(others) > 0 && !slices.ContainsFunc(others, b.Has)
}

func (a Identity) Has(address string) bool { return slices.Contains(a.Addresses, address) }

// IsPartOf reports whether b has all servers of a.
func (a Identity) IsPartOf(b Identity) bool {
	return !slices.ContainsFunc(a.Addresses, func(address string) bool { return !b.Has(address) })
}

// String names the first servers, for operators.
func (a Identity) String() string {
	const shown = 3
	text := strings.Join(a.Addresses[:min(shown, len(a.Addresses))], ", ")
	if more := len(a.Addresses) - shown; more > 0 {
		text += fmt.Sprintf(" and %d more", more)
	}
	return text
}

// LeadsAway reports whether a record has servers that a file does not list, although the two have no node in common.
func LeadsAway(record, file []Listed) bool {
	shared := slices.ContainsFunc(record, func(s Listed) bool {
		return s.Name != "" && slices.ContainsFunc(file, func(own Listed) bool { return own.Name == s.Name && own.Overlaps(s) })
	})
	return !shared && slices.ContainsFunc(WithKeys(record), func(s Listed) bool { return !HasAddress(file, s.Address) })
}

func (p *Plan) Identity() Identity { return IdentityOf(p.ID, p.List()) }
