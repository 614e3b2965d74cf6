package topology

import (
	"fmt"
	"slices"
	"strings"

	"ringmain/internal/state"
)

// roster has the servers of a Controller, and answers the questions that need nothing else.
type roster struct {
	servers []server // by slot
	// hashing, order and anchor are as in Layout.
	hashing state.Hashing
	order   []int
	anchor  string
}

// useRule takes all that places the keys in a layout, besides its servers.
func (r *roster) useRule(l state.Layout) {
	r.hashing, r.order, r.anchor = l.Hashing, l.Order, l.AnchorName()
}

// list returns all servers. The index of a server is its slot.
func (r *roster) list() (list []state.Listed) {
	for i := range r.servers {
		list = append(list, r.servers[i].Listed)
	}
	return list
}

// layout returns the present layout.
func (r *roster) layout() state.Layout {
	l := state.Layout{Hashing: r.hashing, Servers: r.list(), Order: r.order, Anchor: r.anchor}
	for i := range r.servers {
		if r.servers[i].vacated {
			l.Vacated = append(l.Vacated, i)
		}
	}
	return l
}

// member returns the text that identifies a server in markers: its name and address. The address is part of this text
// because a server with the same name at another address may belong to another application.
func (r *roster) member(i int) string { return memberOf(r.servers[i].Listed) }

func memberOf(s state.Listed) string { return s.Name + " " + s.Address }

// count returns the number of servers with keys.
func (r *roster) count() (n int) {
	for i := range r.servers {
		if r.servers[i].Weight > 0 {
			n++
		}
	}
	return n
}

// countOut returns the number of servers that are out or vacated. Servers without a weight do not count.
func (r *roster) countOut() (n int) {
	for i := range r.servers {
		if s := &r.servers[i]; s.Weight > 0 && (s.state != up || s.vacated) {
			n++
		}
	}
	return n
}

// countInUse returns the number of servers that are in use and have keys.
func (r *roster) countInUse() int { return r.count() - r.countOut() }

// countUp returns the number of servers with a weight that are up, even if they are vacated.
func (r *roster) countUp() (n int) {
	for i := range r.servers {
		if s := &r.servers[i]; s.Weight > 0 && s.state == up {
			n++
		}
	}
	return n
}

func (r *roster) hasLeftovers() bool {
	return slices.ContainsFunc(r.servers, func(s server) bool { return s.state == up && s.leftovers })
}

func (r *roster) needsSweep() bool {
	return slices.ContainsFunc(r.servers, func(s server) bool { return s.needsSweep() })
}

// states returns a text that changes whenever a server fails, returns or restarts.
func (r *roster) states() string {
	var b strings.Builder
	for i := range r.servers {
		s := &r.servers[i]
		fmt.Fprint(&b, s.state == up, s.runID, s.since.UnixNano(), " ")
	}
	return b.String()
}

// serversOut returns the addresses of the servers that are out.
func (r *roster) serversOut() map[string]bool {
	out := map[string]bool{}
	for i := range r.servers {
		out[r.servers[i].Address] = r.servers[i].state != up
	}
	return out
}

// dirty returns the dirty flags of all servers.
func (r *roster) dirty() (list []bool) {
	for i := range r.servers {
		list = append(list, r.servers[i].dirty)
	}
	return list
}

// refugesOfOthers returns the refuges of all other servers that are up. These refuges may have keys of
// server i.
func (r *roster) refugesOfOthers(i int) (refuges []state.Vacated) {
	for k := range r.servers {
		if k != i && r.servers[k].state == up {
			refuges = append(refuges, state.Vacated{Server: k, Refuge: true})
		}
	}
	return refuges
}

// dirtyRefuges returns the servers in use whose refuges are dirty.
func (r *roster) dirtyRefuges() (slots []int) {
	for i := range r.servers {
		if s := &r.servers[i]; s.state == up && s.dirty {
			slots = append(slots, i)
		}
	}
	return slots
}

// inUse returns the slots of the servers that are up.
func (r *roster) inUse() (slots []int) {
	for i := range r.servers {
		if r.servers[i].state == up {
			slots = append(slots, i)
		}
	}
	return slots
}
